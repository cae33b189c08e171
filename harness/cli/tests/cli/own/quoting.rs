//! A placeholder in a shell command stays text, whatever surrounds it.

use std::process::Command;

use testimony_engine::scenario::{InSetup, Template};

/// Each prints its placeholder between angle brackets.
const SCRIPTS: [&str; 16] = [
    "printf '<%s>' {data}",
    "printf %s '<{data}>'",
    r#"printf %s "<{data}>""#,
    r#": "it's" '"' \' \"; printf '<%s>' {data}"#,
    "# it's {data}\nprintf '<%s>' {data}",
    r#"printf %s "$(printf '<%s>' {data})""#,
    r#"printf %s "$(case a in a) printf %s "<{data}>";; esac)""#,
    r#"printf %s "$(true)$((1 > 2))" >/dev/null; printf '<%s>' {data}"#,
    r#"x=`printf '<%s>' {data}`; printf %s "$x""#,
    r#"printf %s "`printf %s '<{data}>'`""#,
    "cat <<END\n<{data}>\nEND",
    "cat <<'END'\n<{data}>\nEND",
    ": <<END\nit's\nEND\nprintf '<%s>' {data}",
    "sh <<END\nprintf '<%s>' {data}\nEND",
    r#"sh -ec 'printf %s "<{data}>"'"#,
    r#"eval "printf '<%s>' {data}""#,
];

#[test]
#[expect(clippy::disallowed_methods, reason = "a real shell is the judge")]
fn a_value_survives_every_place_in_a_script() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let values = [
        "",
        "a  b*",
        "it's \"$(touch X)\" `touch X`;#",
        "\\\\$HOME\\",
        "(a)\n\\\"b",
    ];
    for (script, value) in SCRIPTS
        .iter()
        .flat_map(|script| values.map(|value| (script, value)))
    {
        let template = Template::<InSetup>::parse(script).expect("a template");
        let filled = template.filled_script(&[].into(), |_| value.to_owned());
        let mut shell = Command::new("sh");
        let output = shell.args(["-c", &filled]).current_dir(&folder).output();
        let printed = output.expect("sh starts").stdout;
        let printed = String::from_utf8_lossy(&printed);
        assert_eq!(printed.trim_end(), format!("<{value}>"), "{filled}");
        assert!(!folder.path().join("X").exists(), "{filled}");
    }
}
