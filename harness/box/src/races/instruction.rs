//! Says what the search for races needs to know of an x86-64 instruction: whether it is atomic,
//! and which memory it reads or writes.

use iced_x86::{
    Decoder, DecoderOptions, InstructionInfoFactory, Mnemonic, OpAccess, OpKind, Register,
};

use crate::kernel::tracee::{Registers, Tracee};
use crate::kernel::{PAGE_BYTES, size};

/// No instruction is longer.
const LENGTH_MAX: usize = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Instruction {
    Atomic,
    Load(Operand),
    Store(Operand),
    /// A load and a store of one word, between which another core can write it.
    Update(Operand),
    /// Any other instruction, and any access to the stack or to a thread's own storage.
    Other,
}

/// An instruction's operand in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Operand {
    instruction: iced_x86::Instruction,
    index: u32,
}

/// Reads the instruction at an address of a thread.
pub(super) fn read(thread: Tracee, address: u64) -> Instruction {
    // The next page may not be mapped.
    let to_end_of_page = size(PAGE_BYTES - address % PAGE_BYTES);
    let code = thread
        .read(address, LENGTH_MAX)
        .or_else(|_| thread.read(address, to_end_of_page.min(LENGTH_MAX)));
    decode(&code.unwrap_or_default(), address)
}

/// Decodes the x86-64 instruction in `code`, and classifies its access to memory that other threads
/// may share. An instruction without such an access is `Other`.
fn decode(code: &[u8], address: u64) -> Instruction {
    let instruction = Decoder::with_ip(64, code, address, DecoderOptions::NONE).decode();
    let mut operands = 0..instruction.op_count();
    let Some(index) = operands.find(|index| instruction.op_kind(*index) == OpKind::Memory) else {
        return Instruction::Other;
    };
    let is_thread_local = matches!(instruction.memory_segment(), Register::FS | Register::GS);
    if is_thread_local {
        return Instruction::Other;
    }

    // An exchange with memory is atomic without a prefix.
    if instruction.has_lock_prefix() || instruction.mnemonic() == Mnemonic::Xchg {
        return Instruction::Atomic;
    }
    // An access through the stack pointer is taken for a local variable.
    if instruction.memory_base() == Register::RSP {
        return Instruction::Other;
    }
    classify_unlocked_access(Operand { instruction, index })
}

/// Tells whether an instruction without a lock reads its memory operand, writes it, or does both.
fn classify_unlocked_access(operand: Operand) -> Instruction {
    let mut factory = InstructionInfoFactory::new();
    match factory.info(&operand.instruction).op_access(operand.index) {
        OpAccess::Read | OpAccess::CondRead => Instruction::Load(operand),
        OpAccess::Write | OpAccess::CondWrite => Instruction::Store(operand),
        OpAccess::ReadWrite | OpAccess::ReadCondWrite if is_divisible(&operand.instruction) => {
            Instruction::Update(operand)
        }
        _ => Instruction::Other,
    }
}

/// Whether an unlocked instruction that reads and writes its operand is known to do so in two
/// steps. Some newer ones, such as `aadd` and `cmpzxadd`, are atomic without a prefix.
fn is_divisible(instruction: &iced_x86::Instruction) -> bool {
    use Mnemonic::*;
    match instruction.mnemonic() {
        Add | Adc | Sub | Sbb | Inc | Dec | Neg | Xadd | Cmpxchg => true,
        And | Or | Xor | Not | Shl | Shr | Sar | Rol | Ror => true,
        // A bit whose number is in a register may lie outside of the operand.
        Bts | Btr | Btc => instruction.op1_kind() == OpKind::Immediate8,
        _ => false,
    }
}

impl Operand {
    /// The address in memory, for a thread that is about to execute the instruction. `None` if a
    /// vector gives several.
    pub(super) fn address(&self, registers: &Registers) -> Option<u64> {
        self.instruction
            .virtual_address(self.index, 0, |register, _, _| {
                value_of(register, registers)
            })
    }

    pub(super) fn bytes(&self) -> usize {
        self.instruction.memory_size().size()
    }
}

/// What a register adds to an address.
fn value_of(register: Register, registers: &Registers) -> Option<u64> {
    Some(match register.full_register() {
        Register::RAX => registers.rax,
        Register::RCX => registers.rcx,
        Register::RDX => registers.rdx,
        Register::RBX => registers.rbx,
        Register::RSP => registers.rsp,
        Register::RBP => registers.rbp,
        Register::RSI => registers.rsi,
        Register::RDI => registers.rdi,
        Register::R8 => registers.r8,
        Register::R9 => registers.r9,
        Register::R10 => registers.r10,
        Register::R11 => registers.r11,
        Register::R12 => registers.r12,
        Register::R13 => registers.r13,
        Register::R14 => registers.r14,
        Register::R15 => registers.r15,
        Register::ES | Register::CS | Register::SS | Register::DS => 0,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Describes an instruction at the address 5000. Each register holds 100 times its number.
    fn in_words(code: &[u8]) -> String {
        let (verb, operand) = match decode(code, 5_000) {
            Instruction::Atomic => return "atomic".to_owned(),
            Instruction::Other => return "other".to_owned(),
            Instruction::Load(operand) => ("load", operand),
            Instruction::Store(operand) => ("store", operand),
            Instruction::Update(operand) => ("update", operand),
        };
        let address = operand.address(&REGISTERS).unwrap();
        format!("{verb} {} at {address}", operand.bytes())
    }

    #[rustfmt::skip]
    const REGISTERS: Registers = Registers {
        rax: 0, rcx: 100, rdx: 200, rbx: 300, rsp: 400, rbp: 500, rsi: 600, rdi: 700,
        r8: 800, r9: 900, r10: 1000, r11: 1100, r12: 1200, r13: 1300, r14: 1400, r15: 1500,
        rip: 5000, orig_rax: 0, eflags: 0, fs_base: 0, gs_base: 0,
        cs: 0, ss: 0, ds: 0, es: 0, fs: 0, gs: 0,
    };

    /// The GNU assembler has made these bytes from the instructions beside them.
    #[rustfmt::skip]
    const CASES: &[(&str, &[u8], &str)] = &[
        ("lock cmpxchg [rdi], edx", b"\xf0\x0f\xb1\x17", "atomic"),
        ("lock add [rbx], rax", b"\xf0\x48\x01\x03", "atomic"),
        ("xchg [r8], eax", b"\x41\x87\0", "atomic"),
        ("xchg ecx, edx", b"\x87\xd1", "other"),
        ("aadd [rbx], rax", b"\x48\x0f\x38\xfc\x03", "other"),
        ("cmpzxadd [rbx], rax, rcx", b"\xc4\xe2\xf1\xe4\x03", "other"),
        ("mov rax, [rip+16]", b"\x48\x8b\x05\x10\0\0\0", "load 8 at 5023"),
        ("mov word ptr [rip+16], 7", b"\x66\xc7\x05\x10\0\0\0\x07\0", "store 2 at 5025"),
        ("cmp byte ptr [rip+16], 1", b"\x80\x3d\x10\0\0\0\x01", "load 1 at 5023"),
        ("mov [r13+r12*8-8], rax", b"\x4b\x89\x44\xe5\xf8", "store 8 at 10892"),
        ("add rax, [rbx+4096]", b"\x48\x03\x83\0\x10\0\0", "load 8 at 4396"),
        ("movzx eax, byte ptr [rcx*4+64]", b"\x0f\xb6\x04\x8d\x40\0\0\0", "load 1 at 464"),
        ("add [r15+40], rbp", b"\x49\x01\x6f\x28", "update 8 at 1540"),
        ("inc dword ptr [rbp-8]", b"\xff\x45\xf8", "update 4 at 492"),
        ("or byte ptr [rip+16], 1", b"\x80\x0d\x10\0\0\0\x01", "update 1 at 5023"),
        ("xadd [rsi], ax", b"\x66\x0f\xc1\x06", "update 2 at 600"),
        ("bts qword ptr [rbx], 40", b"\x48\x0f\xba\x2b\x28", "update 8 at 300"),
        ("bts [rbx], rax", b"\x48\x0f\xab\x03", "other"),
        ("addsd xmm0, [r15+40]", b"\xf2\x41\x0f\x58\x47\x28", "load 8 at 1540"),
        ("movups [rdx], xmm0", b"\x0f\x11\x02", "store 16 at 200"),
        ("vmovsd [r9], xmm0", b"\xc4\xc1\x7b\x11\x01", "store 8 at 900"),
        ("lea rax, [rbx+8]", b"\x48\x8d\x43\x08", "other"),
        ("nop dword ptr [rax]", b"\x0f\x1f\0", "other"),
        ("add [rsp+8], rax", b"\x48\x01\x44\x24\x08", "other"),
        ("add fs:[rbx], rax", b"\x64\x48\x01\x03", "other"),
    ];

    #[test]
    fn an_instruction_names_the_memory_that_the_assembler_was_given() {
        for (assembly, code, expected) in CASES {
            assert_eq!(in_words(code), *expected, "{assembly}");
        }
    }

    #[test]
    fn a_part_of_an_instruction_names_no_memory() {
        for (assembly, code, _) in CASES {
            for length in 0..code.len() {
                assert_eq!(in_words(&code[..length]), "other", "{assembly}");
            }
        }
    }
}
