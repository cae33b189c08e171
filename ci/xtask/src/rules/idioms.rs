//! Counts five idioms that save lines and cost the reader, so that none of them spreads.

use std::collections::BTreeMap;

use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Expr, Lit, Pat, Token};

/// A dense way to write what plain Rust says in more lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Idiom {
    ArgumentCalledIt,
    PackedAssignment,
    FilterAsIf,
    MatchOnBool,
    PackedParameter,
}

struct IdiomLimit {
    idiom: Idiom,
    /// How often the idiom occurs in the workspace. This number may only fall.
    count: usize,
    name: &'static str,
    advice: &'static str,
}

const LIMITS: [IdiomLimit; 5] = [
    IdiomLimit {
        idiom: Idiom::ArgumentCalledIt,
        count: 0,
        name: "closure arguments called `it`",
        advice: "name the argument for what it is",
    },
    IdiomLimit {
        idiom: Idiom::PackedAssignment,
        count: 1,
        name: "assignments packed into tuples",
        advice: "give each name its own statement",
    },
    IdiomLimit {
        idiom: Idiom::FilterAsIf,
        count: 3,
        name: "uses of `.filter(|_| condition)`",
        advice: "write an `if`",
    },
    IdiomLimit {
        idiom: Idiom::MatchOnBool,
        count: 0,
        name: "matches on a bool",
        advice: "write an `if`",
    },
    IdiomLimit {
        idiom: Idiom::PackedParameter,
        count: 0,
        name: "parameters packed into tuples",
        advice: "pass the values one by one, or in a struct",
    },
];

/// How often each idiom stands in the files that were added.
#[derive(Default)]
pub(super) struct IdiomCounts {
    counts: BTreeMap<Idiom, usize>,
}

impl IdiomCounts {
    pub(super) fn add(&mut self, file: &syn::File) {
        self.visit_file(file);
    }

    /// A line with each count.
    pub(super) fn table(&self) -> String {
        let line = |limit: &IdiomLimit| format!("{:>6} {}", self.of(limit.idiom), limit.name);
        Vec::from_iter(LIMITS.iter().map(line)).join("\n")
    }

    /// A sentence for each count that differs from its limit. A limit has to follow its count
    /// down, or the next change could use the room.
    pub(super) fn findings(&self) -> Vec<String> {
        let mut findings = Vec::new();
        for limit in &LIMITS {
            let count = self.of(limit.idiom);
            let change = format!("{} from {} to {count}", limit.name, limit.count);
            if count > limit.count {
                findings.push(format!("a rise of the {change}; {}", limit.advice));
            } else if count < limit.count {
                findings.push(format!("a fall of the {change}; lower it in {}", file!()));
            }
        }
        findings
    }

    fn of(&self, idiom: Idiom) -> usize {
        self.counts.get(&idiom).copied().unwrap_or(0)
    }

    fn note(&mut self, idiom: Idiom) {
        *self.counts.entry(idiom).or_default() += 1;
    }
}

impl<'ast> Visit<'ast> for IdiomCounts {
    fn visit_expr_closure(&mut self, closure: &'ast syn::ExprClosure) {
        for argument in &closure.inputs {
            if binds_it(argument) {
                self.note(Idiom::ArgumentCalledIt);
            }
        }
        visit::visit_expr_closure(self, closure);
    }

    fn visit_local(&mut self, local: &'ast syn::Local) {
        // `let (Some(a), Some(b)) = (x, y) else` tests both values at once, and packs nothing.
        if let Some(init) = &local.init
            && init.diverge.is_none()
            && matches!(without_type(&local.pat), Pat::Tuple(_))
            && matches!(*init.expr, Expr::Tuple(_))
        {
            self.note(Idiom::PackedAssignment);
        }
        visit::visit_local(self, local);
    }

    fn visit_expr_assign(&mut self, assignment: &'ast syn::ExprAssign) {
        if matches!(*assignment.left, Expr::Tuple(_)) && matches!(*assignment.right, Expr::Tuple(_))
        {
            self.note(Idiom::PackedAssignment);
        }
        visit::visit_expr_assign(self, assignment);
    }

    fn visit_expr_method_call(&mut self, call: &'ast syn::ExprMethodCall) {
        if call.method == "filter"
            && let Some(Expr::Closure(closure)) = call.args.first()
            && let Some(Pat::Wild(_)) = closure.inputs.first()
        {
            self.note(Idiom::FilterAsIf);
        }
        visit::visit_expr_method_call(self, call);
    }

    fn visit_expr_match(&mut self, matching: &'ast syn::ExprMatch) {
        let is_bool = |arm: &syn::Arm| match &arm.pat {
            Pat::Lit(literal) => matches!(literal.lit, Lit::Bool(_)),
            _ => false,
        };
        if matching.arms.iter().any(is_bool) {
            self.note(Idiom::MatchOnBool);
        }
        visit::visit_expr_match(self, matching);
    }

    fn visit_fn_arg(&mut self, parameter: &'ast syn::FnArg) {
        if let syn::FnArg::Typed(typed) = parameter
            && matches!(*typed.pat, Pat::Tuple(_))
        {
            self.note(Idiom::PackedParameter);
        }
        visit::visit_fn_arg(self, parameter);
    }

    /// Syn leaves the arguments of `assert!`, `format!` and `vec!` unparsed.
    fn visit_macro(&mut self, call: &'ast syn::Macro) {
        let arguments = call.parse_body_with(Punctuated::<Expr, Token![,]>::parse_terminated);
        for argument in arguments.iter().flatten() {
            self.visit_expr(argument);
        }
    }
}

fn without_type(pattern: &Pat) -> &Pat {
    match pattern {
        Pat::Type(typed) => &typed.pat,
        other => other,
    }
}

fn binds_it(pattern: &Pat) -> bool {
    match without_type(pattern) {
        Pat::Ident(binding) => binding.ident == "it",
        Pat::Reference(reference) => binds_it(&reference.pat),
        Pat::Tuple(tuple) => tuple.elems.iter().any(binds_it),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts_in(text: &str) -> IdiomCounts {
        let mut counts = IdiomCounts::default();
        counts.add(&syn::parse_file(text).unwrap());
        counts
    }

    #[test]
    fn each_idiom_is_counted_also_inside_a_macro() {
        let counts = counts_in(
            "fn f((a, b): (u8, u8)) {
                let (c, d) = (a, b);
                (c, d) = (d, c);
                assert!(all.iter().any(|it| it.ok), \"{}\", all.map(|(_, &it): Pair| it));
                match a > b { true => one.filter(|_| c > d), false => None }
            }",
        );
        let all = LIMITS.map(|limit| counts.of(limit.idiom));
        assert_eq!(all, [2, 2, 1, 1, 1]);
    }

    #[test]
    fn plain_rust_is_not_counted() {
        let counts = counts_in(
            "fn f(pair: Pair) {
                let (left, right) = text.split_at(1);
                let (Some(a), Some(b)) = (one, other) else { return };
                match all.filter(|item| item.ok).next() { Some(_) => 1, None => 0 }
            }",
        );
        assert!(counts.counts.is_empty(), "{:?}", counts.counts);
    }

    #[test]
    fn a_count_may_neither_rise_nor_leave_room() {
        let mut counts = IdiomCounts::default();
        for limit in &LIMITS {
            counts.counts.insert(limit.idiom, limit.count);
        }
        assert_eq!(counts.findings(), [""; 0]);
        counts.note(Idiom::FilterAsIf);
        assert!(counts.findings()[0].starts_with("a rise of the uses of `.filter"));
        counts.counts.remove(&Idiom::FilterAsIf);
        assert!(counts.findings()[0].starts_with("a fall of the uses of `.filter"));
    }
}
