//! Decodes as much of an x86-64 instruction as a sample needs: whether it is atomic, and which
//! memory it reads or writes. It knows only the moves, comparisons and arithmetic with which
//! compilers access a variable; see volume 2, chapter 2 and appendix A of Intel's manual.

use crate::kernel::tracee::Registers;

/// No instruction is longer.
pub(super) const LENGTH_MAX: usize = 15;

const LOCK: u8 = 0xf0;
const OPERAND_SIZE: u8 = 0x66;
/// The prefixes that are skipped: those two, repeats, and the segments that 64-bit code ignores.
const PREFIXES: [u8; 8] = [LOCK, OPERAND_SIZE, 0xf2, 0xf3, 0x26, 0x2e, 0x36, 0x3e];
/// Begins an opcode of two bytes.
const ESCAPE: u8 = 0x0f;
/// The number of the stack pointer among the registers.
const RSP: u8 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Instruction {
    Atomic,
    Load(Operand),
    Store(Operand),
    /// Any other instruction, and any access to the stack or to a thread's own storage.
    Other,
}

/// The address `base + index * scale + displacement`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Operand {
    base: Base,
    index: Option<u8>,
    scale: u64,
    displacement: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Base {
    None,
    Register(u8),
    /// The instruction's own address. The displacement includes its length.
    Instruction,
}

/// What an opcode does with its operand in memory.
struct Effect {
    is_store: bool,
    /// The length of the constant that follows the operand.
    constant_bytes: usize,
}

pub(super) fn decode(code: &[u8]) -> Instruction {
    try_decode(code).unwrap_or(Instruction::Other)
}

fn try_decode(code: &[u8]) -> Option<Instruction> {
    // An instruction begins with its prefixes, of which the REX byte is the last.
    let prefix_count = code
        .iter()
        .take_while(|byte| PREFIXES.contains(byte))
        .count();
    let (prefixes, mut rest) = code.split_at(prefix_count);
    let mut rex = 0;
    if let [prefix @ 0x40..=0x4f, after @ ..] = rest {
        rex = *prefix;
        rest = after;
    }

    // The opcode follows, and then the ModRM byte, which describes the operands.
    let (opcode, rest) = match rest {
        [ESCAPE, second, rest @ ..] => (u16::from_be_bytes([ESCAPE, *second]), rest),
        [first, rest @ ..] => (u16::from(*first), rest),
        [] => return None,
    };
    let (modrm, rest) = rest.split_first()?;
    if modrm >> 6 == 3 {
        // Both operands are registers.
        return None;
    }

    // An exchange with memory is atomic without a prefix.
    if prefixes.contains(&LOCK) || matches!(opcode, 0x86 | 0x87) {
        return Some(Instruction::Atomic);
    }

    let word_bytes = if prefixes.contains(&OPERAND_SIZE) {
        2
    } else {
        4
    };
    let extension = modrm >> 3 & 7;
    let effect = effect_of(opcode, extension, word_bytes)?;
    let (mut operand, rest) = operand_of(*modrm, rex, rest)?;
    match operand.base {
        // An access through the stack pointer is taken for a local variable.
        Base::Register(RSP) => return None,
        // Such an address counts from the end of the instruction.
        Base::Instruction => {
            let length = code.len() - rest.len() + effect.constant_bytes;
            operand.displacement += i64::try_from(length).ok()?;
        }
        Base::None | Base::Register(_) => {}
    }

    Some(if effect.is_store {
        Instruction::Store(operand)
    } else {
        Instruction::Load(operand)
    })
}

/// `extension` is the middle field of the ModRM byte, by which some opcodes select an operation.
fn effect_of(opcode: u16, extension: u8, word_bytes: usize) -> Option<Effect> {
    const COMPARE: u8 = 7;
    let (is_store, constant_bytes) = match opcode {
        // `cmp` and `test`
        0x38..=0x3b | 0x84 | 0x85 => (false, 0),
        // `add`, `or`, `adc`, `sbb`, `and`, `sub` and `xor`. Bit 1 says that the result goes to the
        // register.
        0x00..=0x33 if opcode & 4 == 0 => (opcode & 2 == 0, 0),
        // The same with a constant
        0x80 | 0x83 => (extension != COMPARE, 1),
        0x81 => (extension != COMPARE, word_bytes),
        // `mov`, with and without widening
        0x88 | 0x89 => (true, 0),
        0x63 | 0x8a | 0x8b | 0x0fb6 | 0x0fb7 | 0x0fbe | 0x0fbf => (false, 0),
        0xc6 => (true, 1),
        0xc7 => (true, word_bytes),
        // `inc` and `dec`
        0xfe | 0xff if extension < 2 => (true, 0),
        // The moves of SSE
        0x0f10 | 0x0f28 | 0x0f6f => (false, 0),
        0x0f11 | 0x0f29 | 0x0f7f => (true, 0),
        _ => return None,
    };
    Some(Effect {
        is_store,
        constant_bytes,
    })
}

/// Reads the operand that a ModRM byte describes, and returns it with the bytes after it.
fn operand_of(modrm: u8, rex: u8, mut rest: &[u8]) -> Option<(Operand, &[u8])> {
    /// In place of a register, this announces a SIB byte, or there the absence of an index.
    const NO_REGISTER: u8 = 4;
    /// In place of a base without a displacement, this announces a displacement of four bytes.
    const NO_BASE: u8 = 5;

    let mode = modrm >> 6;
    let mut base = modrm & 7;
    let mut operand = Operand {
        base: Base::Instruction,
        index: None,
        scale: 1,
        displacement: 0,
    };

    // A SIB byte has the scale, the index and the base. The REX byte adds the fourth bit to the
    // numbers of both registers.
    if base == NO_REGISTER {
        let sib = *rest.split_off_first()?;
        let index = (sib >> 3 & 7) | (rex & 2) << 2;
        operand.index = (index != NO_REGISTER).then_some(index);
        operand.scale = 1 << (sib >> 6);
        operand.base = Base::None;
        base = sib & 7;
    }
    let has_base = mode != 0 || base != NO_BASE;
    if has_base {
        operand.base = Base::Register(base | (rex & 1) << 3);
    }

    // The mode says whether a displacement of one byte or of four follows.
    if mode == 1 {
        operand.displacement = rest.split_off_first()?.cast_signed().into();
    } else if mode == 2 || !has_base {
        let (bytes, after) = rest.split_first_chunk()?;
        operand.displacement = i32::from_le_bytes(*bytes).into();
        rest = after;
    }
    Some((operand, rest))
}

impl Operand {
    /// The address in memory, for a thread that is about to execute the instruction.
    pub(super) fn address(self, registers: &Registers) -> u64 {
        let numbered = [
            registers.rax,
            registers.rcx,
            registers.rdx,
            registers.rbx,
            registers.rsp,
            registers.rbp,
            registers.rsi,
            registers.rdi,
            registers.r8,
            registers.r9,
            registers.r10,
            registers.r11,
            registers.r12,
            registers.r13,
            registers.r14,
            registers.r15,
        ];
        let base = match self.base {
            Base::None => 0,
            Base::Register(number) => numbered[usize::from(number)],
            Base::Instruction => registers.rip,
        };
        let index = self.index.map_or(0, |number| numbered[usize::from(number)]);
        base.wrapping_add(index.wrapping_mul(self.scale))
            .wrapping_add_signed(self.displacement)
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::Chance;

    use super::*;

    fn in_words(code: &[u8]) -> String {
        let (verb, operand) = match decode(code) {
            Instruction::Atomic => return "atomic".to_owned(),
            Instruction::Other => return "other".to_owned(),
            Instruction::Load(operand) => ("load", operand),
            Instruction::Store(operand) => ("store", operand),
        };
        let index = operand
            .index
            .map(|index| format!(" {index}*{}", operand.scale));
        let index = index.unwrap_or_default();
        format!("{verb} {:?}{index} {}", operand.base, operand.displacement)
    }

    /// The GNU assembler has made these bytes from the instructions beside them.
    #[rustfmt::skip]
    const CASES: &[(&str, &[u8], &str)] = &[
        ("lock cmpxchg [rdi], edx", b"\xf0\x0f\xb1\x17", "atomic"),
        ("xchg [r8], eax", b"\x41\x87\0", "atomic"),
        ("xchg ecx, edx", b"\x87\xd1", "other"),
        ("mov rax, [rip+16]", b"\x48\x8b\x05\x10\0\0\0", "load Instruction 23"),
        ("mov dword ptr [rip+16], 7", b"\xc7\x05\x10\0\0\0\x07\0\0\0", "store Instruction 26"),
        ("mov word ptr [rip+16], 7", b"\x66\xc7\x05\x10\0\0\0\x07\0", "store Instruction 25"),
        ("cmp byte ptr [rip+16], 1", b"\x80\x3d\x10\0\0\0\x01", "load Instruction 23"),
        ("mov [r13+r12*8-8], rax", b"\x4b\x89\x44\xe5\xf8", "store Register(13) 12*8 -8"),
        ("mov [r12], al", b"\x41\x88\x04\x24", "store Register(12) 0"),
        ("add rax, [rbx+4096]", b"\x48\x03\x83\0\x10\0\0", "load Register(3) 4096"),
        ("add [rbx], rax", b"\x48\x01\x03", "store Register(3) 0"),
        ("movzx eax, byte ptr [rcx*4+64]", b"\x0f\xb6\x04\x8d\x40\0\0\0", "load None 1*4 64"),
        ("inc qword ptr [rbp-8]", b"\x48\xff\x45\xf8", "store Register(5) -8"),
        ("movups [rdx], xmm0", b"\x0f\x11\x02", "store Register(2) 0"),
        ("call [rax]", b"\xff\x10", "other"),
        ("lea rax, [rbx+8]", b"\x48\x8d\x43\x08", "other"),
        ("mov [rsp+8], rax", b"\x48\x89\x44\x24\x08", "other"),
        ("mov rax, fs:[rbx]", b"\x64\x48\x8b\x03", "other"),
    ];

    #[test]
    fn an_instruction_names_the_memory_that_the_assembler_was_given() {
        for (assembly, code, expected) in CASES {
            assert_eq!(in_words(code), *expected, "{assembly}");
        }
    }

    #[test]
    fn bytes_after_an_instruction_do_not_change_it() {
        let mut chance = Chance::new(0, "code");
        let mut known = 0;
        for _ in 0..20_000 {
            let code: [u8; LENGTH_MAX] =
                std::array::from_fn(|_| chance.below(256).to_le_bytes()[0]);
            let mut parts = (0..LENGTH_MAX).map(|length| decode(&code[..length]));
            if let Some(first) = parts.find(|part| *part != Instruction::Other) {
                assert_eq!(decode(&code), first, "{code:x?}");
                known += 1;
            }
        }
        assert!(known > 1_000, "{known}");
    }
}
