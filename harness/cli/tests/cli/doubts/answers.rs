//! An outcome or an answer with two meanings is doubted, and the hint settles the doubt.

use super::rows;
use crate::check_foreign_files::{check, edn, table};

#[test]
fn a_misspelt_entry_for_a_familiar_outcome_is_doubted() {
    let operations = |word| {
        table(
            "op,value,status",
            &[&format!("write,4,{word}"), "read,4,ok"],
        )
    };
    let events = edn(&[
        "0 invoke write 4",
        "0 info write 4 :error :unreachable",
        "1 invoke read nil",
        "1 ok read 4",
    ]);
    for text in [operations("unreachable"), events] {
        let said = ["unreachible", "unreachable=failed"];
        check(&text, "--outcomes unreachible=failed", 3, &said);
        check(&text, "--outcomes unreachable=failed", 1, &[]);
        check(&text, "--outcomes busy=failed", 0, &[]);
    }
    check(&operations("504"), "--outcomes 503=failed", 0, &[]);
}

#[test]
fn no_pass_rests_on_values_that_were_not_read() {
    let operations = rows("op,key,qty,result", "setnx,k,4,1 get,k,7,");
    let events = "client,type,op,key,qty,result\n0,invoke,setnx,k,4,\n0,ok,setnx,k,4,1\n\
                  0,invoke,get,k,,\n0,ok,get,k,7,\n";
    for text in [&operations, events] {
        check(text, "", 3, &["argument=qty"]);
        check(text, "--columns argument=qty", 1, &[]);
    }
    check(
        &rows("op,key,value,qty", "put,k,4,1 put,k,,2 get,k,,3"),
        "",
        0,
        &[],
    );
}
