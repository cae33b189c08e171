//! Tries which features of the netns lab work on this machine, and says what would enable the rest.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::Path;
use std::process::Stdio;

use testimony_engine::{FaultKind, Link, NodeName};
use tokio::net::{TcpListener, TcpStream};

use super::network::BridgeNetwork;
use super::{Support, TRY_SUBCOMMAND, enter};

mod equipment;

/// Tries every feature in new namespaces, by starting this program with [`TRY_SUBCOMMAND`]. The
/// child answers in JSON with the list, or with the reason why it got no namespaces.
///
/// # Errors
/// If the lab cannot be here at all: why, and what to do about that.
pub fn try_from_outside() -> Result<Vec<Support>, String> {
    let tried = enter::call(TRY_SUBCOMMAND).and_then(|mut command| {
        command.stdin(Stdio::null()).stderr(Stdio::piped());
        command.output()
    });
    let tried = tried.map_err(|error| format!("this program cannot be started ({error})"))?;
    serde_json::from_slice(&tried.stdout).map_err(|_| {
        let cause = serde_json::from_slice(&tried.stdout).unwrap_or_else(|_| {
            let said = String::from_utf8_lossy(&tried.stderr);
            said.lines()
                .next_back()
                .unwrap_or("it printed no reason")
                .to_owned()
        });
        format!("{cause}; {}", advice(Path::new("/")))
    })
}

/// Tries each feature. The caller must already be in the run's namespaces. If the network cannot be
/// built, nothing else is tried.
pub async fn try_out() -> Vec<Support> {
    let names = [NodeName::numbered(1), NodeName::numbered(2)];
    let network = BridgeNetwork::build(&names, None).await;
    let there = Link::new(&names[0], &names[1]);
    let mut supports = vec![Support {
        what: "a network namespace for each node, joined by a bridge".to_owned(),
        faults: BTreeSet::new(),
        missing: network.as_ref().err().map(ToString::to_string),
    }];
    if let Ok(network) = network {
        supports.push(cuts(&network, &there).await);
        supports.push(resets(&network, &there).await);
        supports.push(prompt_recovery());
        // Remove this bridge, because the next check builds another with the same name.
        drop(network);
        supports.push(equipment::treated_packets(&names).await);
        supports.push(equipment::clocks().await);
        supports.push(equipment::saves());
        supports.push(equipment::disks());
        supports.push(equipment::power().await);
    }
    supports
}

async fn cuts(network: &BridgeNetwork, there: &Link) -> Support {
    use FaultKind::{
        Bridge, CutService, CutSite, Flapping, Halves, IsolateLeader, MajoritiesRing, OneWay,
    };

    let tried = try_cut(network, there).await;
    Support {
        what: "packets dropped and counted in the bridge".to_owned(),
        faults: [
            Bridge,
            CutService,
            CutSite,
            Flapping,
            Halves,
            IsolateLeader,
            MajoritiesRing,
            OneWay,
        ]
        .into(),
        missing: tried.err().map(|error| error.to_string()),
    }
}

/// Cuts and heals a link. Fails unless the bridge has counted its packets meanwhile.
async fn try_cut(network: &BridgeNetwork, link: &Link) -> io::Result<()> {
    let links: BTreeSet<Link> = [link.clone()].into();
    network.cut(&links).await?;
    let counts = network.counts().await?;
    network.join(&links).await?;

    if counts.dropped.contains_key(link) && counts.passed.contains_key(link) {
        return Ok(());
    }
    Err(io::Error::other(
        "nft does not count dropped packets; use nftables 1.0 and Linux 5.7 or later",
    ))
}

async fn resets(network: &BridgeNetwork, there: &Link) -> Support {
    let tried = async {
        let address = network.address(&there.to);
        let address = address.ok_or_else(|| io::Error::other("the node has no address"))?;
        let here = network.client_thread(&there.from)?;
        let beyond = network.client_thread(&there.to)?;
        let listen = beyond.tasks().spawn(TcpListener::bind((address, 0)));
        let listener = listen.await.map_err(io::Error::other)??;
        let connect = here
            .tasks()
            .spawn(TcpStream::connect(listener.local_addr()?));
        let _connection = connect.await.map_err(io::Error::other)??;
        match network.reset(there)? {
            0 => Err(io::Error::other(
                "the kernel lists no connections; it needs CONFIG_INET_DIAG",
            )),
            _ => Ok(()),
        }
    };
    Support {
        what: "connections reset".to_owned(),
        faults: [FaultKind::DropConnections].into(),
        missing: tried.await.err().map(|error: io::Error| error.to_string()),
    }
}

/// Whether the kernel can cap TCP's backoff. No fault needs that, but nodes recover sooner with it.
fn prompt_recovery() -> Support {
    let known = Path::new("/proc/sys/net/ipv4/tcp_rto_max_ms").exists();
    let advice = "Linux before 6.15 cannot cap TCP's backoff: after a cut of some seconds, old connections \
         may stay silent for as long again";
    Support {
        what: "connections that resume at once after a cut".to_owned(),
        faults: BTreeSet::new(),
        missing: (!known).then(|| advice.to_owned()),
    }
}

/// The likeliest reason why namespaces are forbidden on the machine whose files are under `root`,
/// and how to allow them.
fn advice(root: &Path) -> String {
    let setting = |name: &str| {
        let text = fs::read_to_string(root.join("proc/sys").join(name)).unwrap_or_default();
        text.trim().to_owned()
    };
    let in_container = ["run/.containerenv", ".dockerenv"]
        .iter()
        .any(|file| root.join(file).exists());
    if setting("user/max_user_namespaces") == "0" {
        "allow them with `sysctl -w user.max_user_namespaces=10000`".to_owned()
    } else if setting("kernel/unprivileged_userns_clone") == "0" {
        "allow them with `sysctl -w kernel.unprivileged_userns_clone=1`, or run as root".to_owned()
    } else if setting("kernel/apparmor_restrict_unprivileged_userns") == "1" {
        "allow them with `sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`, or run as root"
            .to_owned()
    } else if in_container {
        "start this container with `--privileged`, or with `--security-opt seccomp=unconfined \
         --security-opt apparmor=unconfined --security-opt systempaths=unconfined`"
            .to_owned()
    } else {
        "run as root, or on a kernel that has CONFIG_USER_NS".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(files: &[(&str, &str)]) -> String {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        advice(root.path())
    }

    #[test]
    fn each_way_to_forbid_namespaces_has_its_way_to_allow_them() {
        let none = machine(&[("proc/sys/user/max_user_namespaces", "0\n")]);
        assert!(none.contains("user.max_user_namespaces=10000"), "{none}");
        let debian = machine(&[("proc/sys/kernel/unprivileged_userns_clone", "0\n")]);
        assert!(debian.contains("unprivileged_userns_clone=1"), "{debian}");
        let ubuntu = "proc/sys/kernel/apparmor_restrict_unprivileged_userns";
        let ubuntu = machine(&[(ubuntu, "1\n")]);
        assert!(
            ubuntu.contains("apparmor_restrict_unprivileged_userns=0"),
            "{ubuntu}"
        );
        assert!(machine(&[(".dockerenv", "")]).contains("--privileged"));
        assert!(machine(&[]).contains("run as root"));
    }

    #[tokio::test]
    async fn what_works_here_is_found_to_work() {
        let name = "namespaces::netns::trial::tests::what_works_here_is_found_to_work";
        if !crate::testing::is_inside(name) {
            return;
        }
        let supports = try_out().await;
        assert_eq!(supports.len(), 9);
        assert_eq!(supports[0].missing, None);
        assert_eq!(supports[1].missing, None);
    }
}
