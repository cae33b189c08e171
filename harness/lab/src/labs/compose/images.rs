//! Builds and pulls the project's images, and makes the sidecars' image of this program.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::commands::{Commands, LOG};
use super::engine::{DOCKER, Engine, call, docker, parsed};
use super::project::model::{entries, escaped, plain, sidecar_image, sidecar_of};
use super::project::{LABEL, Project, SIDECAR_SUBCOMMAND};

/// The variable that names an image of Testimony for the sidecars.
const IMAGE_VARIABLE: &str = "TESTIMONY_IMAGE";
/// The default name of Testimony's image for the sidecars, which the manual suggests.
const USUAL_IMAGE: &str = "testimony";
const BLOCK: usize = 512;

/// Where the sidecars' program comes from.
#[derive(Clone, Debug)]
pub(super) enum SidecarSource {
    ThisProgram,
    /// An image whose entry point is Testimony. It is never pulled: the name may be a stranger's.
    Image(String),
}

impl SidecarSource {
    /// Chooses this program if the engine can run it, or else an image. The error says how to get
    /// one.
    pub(super) fn choose(engine: &Engine) -> Result<Self, String> {
        let named = std::env::var(IMAGE_VARIABLE).ok();
        let image = match named.filter(|name| !name.is_empty()) {
            None if engine.runs_this_program() => return Ok(SidecarSource::ThisProgram),
            named => named.unwrap_or_else(|| USUAL_IMAGE.to_owned()),
        };
        let label = format!("--label={LABEL}=trial");
        let trial = [
            DOCKER,
            "run",
            "--rm",
            "--pull=never",
            "--network=none",
            &label,
        ];
        let trial = [&trial[..], &["--", &image, SIDECAR_SUBCOMMAND]].concat();
        match call(&trial, &[]) {
            Ok(_) => Ok(SidecarSource::Image(image)),
            Err(why) => Err(format!(
                "the sidecars need Testimony for Linux on {}, and the image `{image}` does not \
                 provide it ({why}). Run `docker build -t {USUAL_IMAGE} .` in Testimony's \
                 checkout, or pull the image of this release and name it in {IMAGE_VARIABLE}",
                engine.arch
            )),
        }
    }
}

/// Builds or pulls every Docker image that the project needs, so that none is fetched mid-test.
///
/// `nodes` are the services under test, and `upgrade_image` is the image that they may get later.
pub(super) async fn provide(
    commands: &Commands,
    project: &mut Project,
    nodes: &[String],
    upgrade_image: Option<&str>,
) -> Result<(), String> {
    build_images_if_any(commands, project).await?;

    let services = service_names(project);
    let mut images = FetchedImages::default();
    for service in &services {
        let declared_volumes = images
            .fetch_and_list_volumes(commands, project, service)
            .await?;
        if !nodes.contains(service) {
            continue;
        }

        // An upgrade replaces the containers of the nodes that have the first node's image. Only
        // data in named volumes survives that.
        project.name_volumes(service, declared_volumes);
        let would_lose_data = upgrade_image.is_some()
            && !project.has_writable_volume(service)
            && project.image(service) == project.image(&nodes[0]);
        if would_lose_data {
            return Err(format!(
                "service `{service}` has no volume, so it would lose its data in an upgrade, which \
                 replaces its container: give it one"
            ));
        }
    }

    if let Some(image) = upgrade_image {
        // All upgraded nodes get the same image, so pull it with the first one's settings.
        fetch(commands, image, project.service(&nodes[0]))
            .await
            .map_err(|why| format!("[system.upgrade]: {why}"))?;
    }

    // Docker has every image now, so Compose need not pull any.
    for service in &services {
        project.service(service)["pull_policy"] = "never".into();
    }
    Ok(())
}

/// Runs `docker compose build` if any service has a `build` section.
async fn build_images_if_any(commands: &Commands, project: &Project) -> Result<(), String> {
    let needs_build =
        entries(&project.model["services"]).any(|(_, service)| !service["build"].is_null());
    if needs_build {
        commands
            .compose(project, &["build"])
            .await
            .map_err(|why| format!("the images cannot be built: {why}; {LOG} has the rest"))?;
    }
    Ok(())
}

/// The names of the user's services, without the sidecars.
fn service_names(project: &Project) -> Vec<String> {
    project
        .services
        .iter()
        .map(|service| service.name.clone())
        .collect()
}

/// The images that the engine is known to have, with the volumes that each declares.
#[derive(Default)]
struct FetchedImages {
    volumes_by_image: BTreeMap<String, Vec<String>>,
}

impl FetchedImages {
    /// Fetches a service's image unless that was done before. Returns the volumes that it declares.
    async fn fetch_and_list_volumes(
        &mut self,
        commands: &Commands,
        project: &mut Project,
        service: &str,
    ) -> Result<&[String], String> {
        let image = project.image(service);
        if !self.volumes_by_image.contains_key(&image) {
            let volumes = fetch(commands, &image, project.service(service))
                .await
                .map_err(|why| format!("service `{service}`: {why}"))?;
            self.volumes_by_image.insert(image.clone(), volumes);
        }
        Ok(self.volumes_by_image[&image].as_slice())
    }
}

/// Pulls the image if the engine lacks it. Returns the volumes that it declares.
async fn fetch(commands: &Commands, image: &str, service: &Value) -> Result<Vec<String>, String> {
    let inspect = ["image", "inspect", "--format={{json .Config}}", "--", image];
    let config = match docker(&inspect).await {
        Ok(config) => config,
        Err(_) if service["pull_policy"] == "never" => {
            return Err(format!(
                "the image `{image}` is missing, and `pull_policy` is `never`: build or load it"
            ));
        }
        Err(_) => {
            tracing::warn!("the image `{image}` is missing, so the run pulls it first");
            let platform = format!("--platform={}", plain(&service["platform"]));
            let mut pull = vec![DOCKER, "pull"];
            pull.extend(service["platform"].is_string().then_some(&*platform));
            pull.extend(["--", image]);
            commands.run(&pull, &[]).await.map_err(|why| {
                format!("the image `{image}` is missing and cannot be pulled: {why}")
            })?;
            docker(&inspect).await?
        }
    };
    let config: Value = parsed(&config)?;
    Ok(Vec::from_iter(
        entries(&config["Volumes"]).map(|(path, _)| path.clone()),
    ))
}

/// The TCP ports of `EXPOSE`: in the service's Dockerfile, or in its image if the engine has that.
pub(super) fn exposed_ports(service: &Value) -> Vec<u16> {
    let build = &service["build"];
    let image = plain(&service["image"]);
    let file = Path::new(&plain(&build["context"])).join(plain(&build["dockerfile"]));
    let recipe =
        std::fs::read_to_string(file).unwrap_or_else(|_| plain(&build["dockerfile_inline"]));
    let lines = recipe
        .lines()
        .filter_map(|line| line.trim().strip_prefix("EXPOSE "));
    let mut words = Vec::from_iter(lines.flat_map(str::split_whitespace).map(str::to_owned));
    if words.is_empty() {
        let format = "--format={{json .Config.ExposedPorts}}";
        let said = call(&[DOCKER, "image", "inspect", format, "--", &image], &[]);
        let ports: Value = parsed(&said.unwrap_or_default()).unwrap_or_default();
        words.extend(entries(&ports).map(|(port, _)| port.clone()));
    }
    let port = |word: &String| word.trim_end_matches("/tcp").parse().ok();
    words.iter().filter_map(port).collect()
}

/// Gives the sidecars their image. Unless `source` names one, it is built from `program`, which is
/// the running executable.
pub(super) async fn provide_for_sidecars(
    commands: &Commands,
    project: &mut Project,
    nodes: &[String],
    source: &SidecarSource,
    program: &Path,
) -> Result<(), String> {
    match source {
        SidecarSource::ThisProgram => build_sidecar_image(commands, &project.name, program).await,
        SidecarSource::Image(image) => {
            for node in nodes {
                project.service(&sidecar_of(node))["image"] = escaped(image);
            }
            Ok(())
        }
    }
}

/// Builds a minimal Docker image that holds only `program` and its shared libraries. It is for the
/// sidecars, the helper containers that inject network faults.
async fn build_sidecar_image(
    commands: &Commands,
    project_name: &str,
    program: &Path,
) -> Result<(), String> {
    // Ignore a failure of `ldd`, because it may fail on a statically linked program.
    let ldd_output = call(&["ldd", &program.to_string_lossy()], &[]).unwrap_or_default();
    let mut files = libraries(&ldd_output);
    // The image runs the program as `/testimony`, through the dynamic loader if `ldd` listed one.
    let entrypoint = entrypoint_instruction(&files);
    files.insert("testimony".to_owned(), program.to_owned());
    let archive = tar_archive(files)?;

    // Pipe the archive into `docker import`. Label the image, so that the clean-up finds it.
    let label = format!("LABEL {LABEL}={project_name}");
    let image = sidecar_image(project_name);
    let import = [
        DOCKER,
        "import",
        "-c",
        &entrypoint,
        "-c",
        &label,
        "-",
        &image,
    ];
    commands
        .run(&import, &archive)
        .await
        .map_err(|why| format!("the sidecars' image cannot be made: {why}"))
}

/// The Dockerfile line that runs `/testimony`, through the dynamic loader if it needs one.
fn entrypoint_instruction(libraries: &BTreeMap<String, PathBuf>) -> String {
    if libraries.contains_key(LOADER) {
        format!(r#"ENTRYPOINT ["/{LOADER}", "--library-path", "/", "/testimony"]"#)
    } else {
        r#"ENTRYPOINT ["/testimony"]"#.to_owned()
    }
}

/// Packs each file into a tar archive under its given name. An archive ends with two empty blocks.
fn tar_archive(files: BTreeMap<String, PathBuf>) -> Result<Vec<u8>, String> {
    let mut archive = Vec::new();
    for (name, path) in files {
        let content =
            std::fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        append(&mut archive, &name, &content);
    }
    archive.extend([0; 2 * BLOCK]);
    Ok(archive)
}

const LOADER: &str = "ld.so";

/// The files that ldd(1) lists, by the names under which the loader looks for them.
fn libraries(listed: &str) -> BTreeMap<String, PathBuf> {
    let file = |line: &str| {
        let (line, _address) = line.trim().rsplit_once(" (")?;
        let (name, path) = line.split_once(" => ").unwrap_or((line, line));
        let name = if name.starts_with('/') { LOADER } else { name };
        path.starts_with('/')
            .then(|| (name.to_owned(), path.into()))
    };
    listed.lines().filter_map(file).collect()
}

/// Appends an executable file to an archive in the ustar format of POSIX.
fn append(archive: &mut Vec<u8>, name: &str, content: &[u8]) {
    let mut header = [0; BLOCK];
    let size = format!("{:011o}", content.len());
    // The offsets of the name, mode, size, checksum, type and magic number.
    let fields = [
        (0, name),
        (100, "0000755"),
        (124, &size),
        (148, "        "),
        (156, "0"),
        (257, "ustar\x0000"),
    ];
    for (at, text) in fields {
        header[at..at + text.len()].copy_from_slice(text.as_bytes());
    }
    let sum: u32 = header.iter().copied().map(u32::from).sum();
    header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    archive.extend(header);
    archive.extend(content);
    archive.resize(archive.len().next_multiple_of(BLOCK), 0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_keep_the_names_that_the_loader_asks_for() {
        let listed = "\tlinux-vdso.so.1 (0x7ffd)\n\
                      \tlibc.so.6 => /opt/my libs/libc-2.17.so (0x7f01)\n\
                      \t/lib64/ld-linux-x86-64.so.2 (0x7f02)\n";
        let expected = [
            ("ld.so", "/lib64/ld-linux-x86-64.so.2"),
            ("libc.so.6", "/opt/my libs/libc-2.17.so"),
        ];
        let expected = expected.map(|(name, path)| (name.to_owned(), path.into()));
        assert_eq!(libraries(listed), expected.into());
        assert!(libraries("\tstatically linked\n").is_empty());
    }
}
