//! Tests of rewriting a compose file, which need neither Compose nor an engine.

use super::*;

const NAME: &str = "testimony-1";

/// A service as `docker compose config` gives it.
fn service(more: &Value) -> Value {
    let mut service = json!({ "image": "store", "networks": { "default": null } });
    for (key, value) in entries(more) {
        service[key] = value.clone();
    }
    service
}

/// The nodes `a` and `b`, of which the first has these keys.
fn model(a: &Value) -> Value {
    json!({
        "name": "shop",
        "services": { "a": service(a), "b": service(&Value::Null) },
        "networks": { "default": { "name": "shop_default" } },
    })
}

fn project(model: Value) -> Result<Project, Vec<String>> {
    let table = json!({ "file": "compose.yaml", "nodes": ["a", "b"], "port": 80 });
    Project::new(NAME, model, &serde_json::from_value(table).unwrap(), |_| {
        true
    })
}

fn bind(source: &std::path::Path, read_only: bool) -> Value {
    json!({ "type": "bind", "source": source, "target": "/mnt", "read_only": read_only })
}

#[test]
fn everything_gets_a_name_and_the_label_of_the_run() {
    let mut file = model(&json!({ "restart": "always", "container_name": "first" }));
    file["volumes"]["data"] = json!({ "name": "precious" });
    file["networks"]["shared"] = json!({ "name": "shared", "external": true });
    file["services"]["web"] = service(&json!({ "ports": [{ "target": 80, "published": "80" }] }));
    let project = project(file).unwrap();
    for kind in ["services", "networks", "volumes"] {
        for (name, resource) in entries(&project.model[kind]) {
            assert_eq!(resource["labels"][LABEL], NAME, "{name}");
            assert!(kind == "services" || plain(&resource["name"]).starts_with(NAME));
        }
    }
    let text = project.model.to_string();
    for gone in [
        "precious",
        "external",
        "published",
        "always",
        "container_name",
    ] {
        assert!(!text.contains(gone), "{gone}: {text}");
    }
    assert_eq!(project.services[0].restart, RestartPolicy::Always);
}

#[test]
fn a_sidecar_takes_the_place_and_the_names_of_its_node() {
    let sysctls = json!({ "net.core.somaxconn": "9", "kernel.shmmax": "8" });
    let a = json!({ "container_name": "first", "hostname": "h", "sysctls": sysctls });
    let mut file = model(&a);
    file["services"]["b"]["links"] = json!(["a:primary"]);
    file["services"]["agent"] = json!({ "image": "agent", "network_mode": "service:a" });
    let services = &project(file).unwrap().model["services"];
    let node = &services["a"];
    let sidecar = &services["a-testimony"];
    let aliases = &sidecar["networks"]["default"]["aliases"];
    assert_eq!(*aliases, json!(["a", "first", "primary"]));
    assert_eq!(sidecar["hostname"], "h");
    assert_eq!(sidecar["sysctls"]["net.core.somaxconn"], "9");
    assert_eq!(node["sysctls"], json!({ "kernel.shmmax": "8" }));
    for user in [node, &services["agent"]] {
        assert_eq!(user["network_mode"], "service:a-testimony");
    }
}

#[test]
fn one_build_serves_all_its_users_and_moves_no_tag() {
    let build = json!({ "context": "/src", "tags": ["store:1"] });
    let mut file = model(&json!({ "build": build }));
    file["services"]["b"]["image"] = "store:latest".into();
    file["services"]["c"] = json!({ "build": build });
    let project = project(file).unwrap();
    for name in ["a", "b", "c"] {
        assert_eq!(project.image(name), "testimony-1-image-1");
    }
    let text = project.model.to_string();
    assert_eq!(text.matches("/src").count(), 1);
    assert!(!text.contains("store"), "{text}");
}

#[test]
fn no_container_can_write_to_this_machine() {
    let folder = tempfile::tempdir().unwrap();
    let [file, shared, absent, copies] =
        ["a.conf", "shared", "data", "copies"].map(|name| folder.path().join(name));
    std::fs::create_dir_all(shared.join("inner")).unwrap();
    std::fs::write(&file, "settings").unwrap();
    let mounts = [&file, &shared, &absent].map(|source| bind(source, false));
    let mut compose = model(&json!({ "volumes": mounts }));
    let mut nested = compose.clone();
    compose["services"]["0"] = service(&json!({ "volumes": [bind(&shared, true)] }));
    nested["services"]["0"] = service(&json!({ "volumes": [bind(&shared.join("inner"), true)] }));
    assert!(project(nested).unwrap_err()[0].contains("`a` and `0` mount"));
    let mut project = project(compose).unwrap();
    project.copy_files(&copies).unwrap();
    let services = &project.model["services"];
    let [of_a, of_reader] = ["a", "0"].map(|name| &services[name]["volumes"]);
    assert_eq!(of_a[0], bind(&copies.join("1"), false));
    assert_eq!(std::fs::read(copies.join("1")).unwrap(), b"settings");
    assert_eq!([&of_a[1]["type"], &of_a[2]["type"]], ["volume"; 2]);
    assert_eq!(of_reader[0]["source"], of_a[1]["source"]);
    let copied_in = Vec::from_iter(project.folders_to_copy.iter().map(|copy| &copy.service));
    assert_eq!(copied_in, ["a"]);
    assert!(!absent.exists());
}

#[test]
fn a_socket_is_refused_also_if_it_is_read_only_and_privileges_are_noted() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("socket");
    std::os::unix::net::UnixListener::bind(&socket).unwrap();
    for read_only in [false, true] {
        let mounted = project(model(&json!({ "volumes": [bind(&socket, read_only)] })));
        assert!(mounted.err().unwrap()[0].contains("a socket"));
    }
    let keys = json!({ "privileged": true, "pid": "host", "devices": ["/dev/fuse"] });
    assert_eq!(project(model(&keys)).unwrap().notes.len(), 3);
}

#[test]
fn an_optional_dependency_on_a_service_that_is_left_out_is_dropped() {
    let optional = json!({ "condition": "service_started", "required": false });
    let awaits = json!({ "depends_on": { "b": optional, "inactive": optional } });
    let project = project(model(&awaits)).unwrap();
    let awaited = &project.model["services"]["a"]["depends_on"];
    assert!(awaited["b"] == optional && awaited["inactive"].is_null());
}

#[test]
fn anonymous_volumes_get_names_so_that_an_upgrade_keeps_them() {
    let anonymous = json!([{ "type": "volume", "target": "/log" }]);
    let mut project = project(model(&json!({ "volumes": anonymous, "tmpfs": ["/tmp"] }))).unwrap();
    project.name_volumes("a", &["/data", "/log/", "/tmp"].map(String::from));
    assert!(project.has_writable_volume("a"));
    project.name_volumes("b", &[]);
    assert!(!project.has_writable_volume("b"));
    assert_eq!(entries(&project.model["volumes"]).count(), 2);
    for mount in items(&project.model["services"]["a"]["volumes"]) {
        let volume = &project.model["volumes"][plain(&mount["source"])];
        assert_eq!(volume["labels"][LABEL], NAME);
    }
}

#[test]
fn what_cannot_be_kept_apart_is_refused_by_name() {
    let device = json!([bind("/dev/null".as_ref(), false)]);
    for (path, value, expected) in [
        (
            "services a network_mode",
            json!("host"),
            "`a` has `network_mode: host`",
        ),
        (
            "services a pid",
            json!("container:x"),
            "a container in `pid`",
        ),
        ("services a scale", json!(3), "`a` has 3 replicas"),
        ("services a volumes", device, "`a` mounts /dev/null"),
        (
            "services b networks",
            json!({ "other": null }),
            "shares no network",
        ),
        ("services b", Value::Null, "no service `b`"),
        (
            "volumes data external",
            json!(true),
            "volume `data` is external",
        ),
        (
            "volumes data driver_opts",
            json!({ "device": "/srv" }),
            "`driver_opts`",
        ),
        ("networks default internal", json!(true), "`internal: true`"),
        ("networks default enable_ipv6", json!(true), "`enable_ipv6`"),
        ("networks default driver", json!("macvlan"), "`macvlan`"),
    ] {
        let mut file = model(&Value::Null);
        *path
            .split(' ')
            .fold(&mut file, |parent, key| &mut parent[key]) = value;
        let problems = project(file).unwrap_err();
        assert!(problems[0].contains(expected), "{problems:?}");
    }
}

#[test]
fn a_node_is_unbuffered_unless_its_file_says_otherwise() {
    let file = model(&json!({ "environment": { "PYTHONUNBUFFERED": "" } }));
    let mut project = project(file).unwrap();
    for (node, expected) in [("a", ""), ("b", "1")] {
        project.unbuffer(node);
        let environment = &project.service(node)["environment"];
        assert_eq!(environment["PYTHONUNBUFFERED"], expected);
    }
}
