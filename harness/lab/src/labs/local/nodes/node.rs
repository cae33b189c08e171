//! One node: its files, what is run before its first start, and the programs that it is made of.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io};

use futures_util::future::{join_all, try_join_all};
use testimony_engine::finding::Exit;
use testimony_engine::scenario::secrets::Secrets;
use testimony_engine::{NodeFile, NodeName, NodeSpec, Program, quoted};
use tokio::time::Instant;

use super::handling::SharedHandling;
use crate::lab::death::tail;
use crate::namespaces::disks::Supervisor;
use crate::os::process::{Child, Orphans, Spawner, Start};

/// How long a restart waits for the children of a killed server. It then kills them, as a service
/// manager does: one that holds a port or a lock would keep a correct server from starting.
const ORPHAN_PATIENCE: Duration = Duration::from_secs(1);

/// A node and the processes that it runs as, if it runs.
#[derive(Debug)]
pub(super) struct LocalNode {
    spec: NodeSpec,
    /// The programs for the node's next start.
    programs: Mutex<Vec<Program>>,
    place: NodeEnvironment,
    pub(super) prepared: AtomicBool,
    /// Whether the node's files and preparations have put anything into its data folder.
    pub(super) has_prepared_data: AtomicBool,
    /// Whether a fault has ever damaged the node's data.
    pub(super) damaged: AtomicBool,
    children: Mutex<Vec<Arc<Child>>>,
    orphans: Mutex<Vec<Orphans>>,
    pub(super) handling: SharedHandling,
}

/// A node's folders, network namespace and sync supervisor.
#[derive(Clone, Debug)]
pub(crate) struct NodeEnvironment {
    /// Where the node's output is appended.
    pub(crate) folder: PathBuf,
    /// Where the node keeps its data.
    pub(crate) data: PathBuf,
    /// The node's network namespace, if it has one of its own.
    pub(crate) net: Option<PathBuf>,
    /// The supervisor that intercepts the node's syncs, if it has one, and the supervisor's name
    /// for the node.
    pub(crate) supervisor: Option<(Arc<Supervisor>, NodeName)>,
}

impl LocalNode {
    pub(super) fn new(spec: NodeSpec, place: NodeEnvironment) -> Self {
        LocalNode {
            programs: Mutex::new(spec.programs.clone()),
            spec,
            place,
            prepared: AtomicBool::new(false),
            has_prepared_data: AtomicBool::new(false),
            damaged: AtomicBool::new(false),
            children: Mutex::new(Vec::new()),
            orphans: Mutex::default(),
            handling: SharedHandling::default(),
        }
    }

    /// The ids of the node's running processes.
    pub(super) fn processes(&self) -> Vec<u32> {
        let children = self.children();
        let living = children.iter().filter(|child| !child.has_ended());
        living.map(|child| child.pid()).collect()
    }

    /// Where the node's output is appended.
    pub(super) fn folder(&self) -> &Path {
        &self.place.folder
    }

    /// The node's data folder, and the paths of its configuration files.
    pub(super) fn data(&self) -> (&Path, Vec<&Path>) {
        let files = self.spec.files.iter().map(|file| &*file.path);
        (&self.place.data, files.collect())
    }

    /// How many lines of the node's output contain `words`, ignoring case.
    pub(super) fn lines_with(&self, words: &str) -> usize {
        let files = ["stdout", "stderr"].map(|name| fs::read(self.place.folder.join(name)));
        let texts = files
            .iter()
            .flatten()
            .map(|text| String::from_utf8_lossy(text));
        let has = |text: &str| {
            text.lines()
                .filter(|line| contains_ignoring_case(line, words))
                .count()
        };
        texts.map(|text| has(&text)).sum()
    }

    /// The exit of a program of the node that has ended by itself, if one has.
    pub(super) fn exit(&self) -> Option<Exit> {
        self.children().iter().find_map(|child| child.own_exit())
    }

    /// Whether all the node's programs run.
    pub(super) fn is_running(&self) -> bool {
        let children = self.children();
        !children.is_empty() && children.iter().all(|child| !child.has_ended())
    }

    /// Starts the node's programs, and before the first start prepares the node. Processes that a
    /// failed start leaves behind are killed at the next start, or by `destroy`.
    pub(super) async fn start(&self, spawner: &Spawner) -> io::Result<Vec<Arc<Child>>> {
        self.end_orphans(ORPHAN_PATIENCE).await?;
        if !self.prepared.load(Ordering::Acquire) {
            self.prepare(spawner).await?;
            self.prepared.store(true, Ordering::Release);
            let is_empty = fs::read_dir(&self.place.data).is_ok_and(|mut all| all.next().is_none());
            self.has_prepared_data.store(!is_empty, Ordering::Release);
        }
        self.destroy();
        let programs = self.programs().clone();
        for program in &programs {
            let mut start = self.command(program);
            start.unbuffered = spawner.unbuffers_nodes();
            if let Some((supervisor, name)) = &self.place.supervisor {
                start.saves = Some(supervisor.expect(name)?);
            }
            let started = spawner.start_asserting(start).await?;
            self.children().push(Arc::new(Child::new(started)?));
        }
        Ok(self.children().clone())
    }

    /// Kills all the node's processes, and waits until they are reaped.
    pub(super) async fn kill(&self) -> io::Result<Vec<Exit>> {
        let children = self.living()?;
        let exits = if self
            .place
            .supervisor
            .iter()
            .any(|(supervisor, _)| supervisor.is_holding())
        {
            try_join_all(children.iter().map(|child| child.kill_at_once())).await?
        } else {
            try_join_all(children.iter().map(|child| child.kill())).await?
        };
        self.forget(&children);
        Ok(exits)
    }

    /// SIGKILL to the main process of each program. Returns how many of their children go on.
    pub(super) async fn kill_main(&self) -> io::Result<usize> {
        let children = self.living()?;
        let orphans = try_join_all(children.iter().cloned().map(Orphans::by_killing)).await?;
        self.forget(&children);
        let mut count = 0;
        for of_program in &orphans {
            count += of_program.count().await?;
        }
        self.orphans().extend(orphans);
        Ok(count)
    }

    /// Returns when the children that a kill has spared are gone.
    pub(super) async fn end_orphans(&self, patience: Duration) -> io::Result<()> {
        let orphans = std::mem::take(&mut *self.orphans());
        try_join_all(
            orphans
                .into_iter()
                .map(|orphans| orphans.end(Instant::now() + patience)),
        )
        .await?;
        Ok(())
    }

    /// Sends SIGSTOP to all the node's processes, and waits until they are stopped.
    pub(super) async fn pause(&self) -> io::Result<()> {
        let children = self.living()?;
        try_join_all(children.iter().map(|child| child.pause())).await?;
        Ok(())
    }

    /// Sends SIGCONT to all the node's processes, and waits until they run.
    pub(super) async fn resume(&self) -> io::Result<()> {
        let children = self.living()?;
        try_join_all(children.iter().map(|child| child.resume())).await?;
        Ok(())
    }

    /// Sends SIGTERM to the running programs, and kills those that outlast `patience`. Returns how
    /// each ended.
    pub(super) async fn stop(&self, patience: Duration) -> Vec<io::Result<Exit>> {
        self.orphans().clear();
        let children = self.children().clone();
        let living = children.iter().filter(|child| !child.has_ended());
        let ends = living.map(|child| async move {
            let ended = child.terminate(patience).await;
            child.destroy();
            ended
        });
        let ends = join_all(ends).await;
        self.forget(&children);
        ends
    }

    /// Kills and reaps the node's remaining processes, without the async runtime.
    pub(super) fn destroy(&self) {
        self.orphans().clear();
        let children = std::mem::take(&mut *self.children());
        children.iter().for_each(|child| child.destroy());
    }

    async fn prepare(&self, spawner: &Spawner) -> io::Result<()> {
        for NodeFile { path, text } in &self.spec.files {
            if let Some(folder) = path.parent() {
                fs::create_dir_all(folder)?;
            }
            fs::write(path, text)?;
            self.keep(path, &spawner.secrets().redact(text))?;
        }
        let commands = self.spec.preparations.iter().chain(&self.spec.programs);
        let commands: String = commands.map(command_line).collect();
        let commands = spawner.secrets().redact(&commands);
        fs::write(self.place.folder.join("commands"), &*commands)?;
        for program in &self.spec.preparations {
            let child = Child::new(spawner.start(self.command(program)).await?)?;
            let exit = child.ended().await?;
            if exit.code != Some(0) {
                return Err(self.preparation_error(program, exit));
            }
        }
        Ok(())
    }

    /// Copies a file to the run's folder, since one stored with the node's data is deleted with
    /// them.
    fn keep(&self, path: &Path, text: &str) -> io::Result<()> {
        if path.starts_with(&self.place.folder) {
            return Ok(());
        }
        let Some(name) = path.file_name() else {
            return Ok(());
        };
        let folder = self.place.folder.join("files");
        fs::create_dir_all(&folder)?;
        fs::write(folder.join(name), text)
    }

    fn preparation_error(&self, program: &Program, exit: Exit) -> io::Error {
        let said = tail(&self.place.folder.join("stderr")).unwrap_or_default();
        let program = program.program.display();
        io::Error::other(format!("{program} ended with {exit}: {said}"))
    }

    /// The node's running processes. Fails if there is none.
    fn living(&self) -> io::Result<Vec<Arc<Child>>> {
        let children = self.children().clone();
        let living: Vec<_> = children
            .into_iter()
            .filter(|child| !child.has_ended())
            .collect();
        if living.is_empty() {
            return Err(io::Error::other("the node is not running"));
        }
        Ok(living)
    }

    fn forget(&self, gone: &[Arc<Child>]) {
        let is_gone = |child: &Arc<Child>| gone.iter().any(|gone| Arc::ptr_eq(gone, child));
        self.children()
            .retain(|child| !is_gone(child) && !child.has_ended());
    }

    /// Sets the programs of the node's next start. If they have changed, appends them to its
    /// `commands` file.
    pub(super) fn replace(&self, programs: Vec<Program>, secrets: &Secrets) -> io::Result<()> {
        let mut current = self.programs();
        if *current == programs {
            return Ok(());
        }
        *current = programs;
        let path = self.place.folder.join("commands");
        let mut commands = fs::read_to_string(&path)?;
        commands += &secrets.redact(&String::from_iter(current.iter().map(command_line)));
        fs::write(path, commands)
    }

    fn programs(&self) -> MutexGuard<'_, Vec<Program>> {
        self.programs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn children(&self) -> MutexGuard<'_, Vec<Arc<Child>>> {
        self.children.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn orphans(&self) -> MutexGuard<'_, Vec<Orphans>> {
        self.orphans.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn command(&self, program: &Program) -> Start {
        let Program {
            program,
            args,
            env,
            unprivileged,
        } = program;
        Start {
            program: program.clone(),
            args: args.iter().map(OsString::from).collect(),
            env: env
                .iter()
                .map(|(key, value)| (key.into(), value.into()))
                .collect(),
            net: self.place.net.clone(),
            unprivileged: unprivileged.then(|| self.place.data.clone()),
            saves: None,
            stdout: self.place.folder.join("stdout"),
            stderr: self.place.folder.join("stderr"),
            talks: false,
            unbuffered: false,
        }
    }
}

fn contains_ignoring_case(line: &str, words: &str) -> bool {
    line.to_lowercase().contains(&words.to_lowercase())
}

/// How a person would start the program in a shell, as one line.
pub fn command_line(program: &Program) -> String {
    let Program {
        program, args, env, ..
    } = program;
    let variables = env
        .iter()
        .map(|(name, value)| format!("{name}={}", quoted(value)));
    let path = program.display().to_string();
    let words = std::iter::once(&path).chain(args).map(|word| quoted(word));
    let line: Vec<String> = variables.chain(words).collect();
    format!("{}\n", line.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_line_is_one_that_a_shell_takes() {
        let program = Program {
            program: "/usr/bin/etcd".into(),
            args: vec!["--name=n1".to_owned(), "it's".to_owned(), String::new()],
            env: [("GOMAXPROCS".to_owned(), "2".to_owned())].into(),
            ..Program::default()
        };
        let line = command_line(&program);
        assert_eq!(line, "GOMAXPROCS=2 /usr/bin/etcd --name=n1 'it'\\''s' ''\n");
    }

    #[test]
    fn what_a_node_says_is_found_in_both_its_outputs() {
        let folder = tempfile::tempdir().unwrap();
        let place = NodeEnvironment {
            folder: folder.path().to_owned(),
            data: folder.path().join("data"),
            net: None,
            supervisor: None,
        };
        let node = LocalNode::new(NodeSpec::default(), place);
        assert_eq!(node.lines_with("no space left"), 0);
        fs::write(
            folder.path().join("stdout"),
            "PANIC: No space left on device\n",
        )
        .unwrap();
        fs::write(
            folder.path().join("stderr"),
            "write: no space left on device\nfine\n",
        )
        .unwrap();
        assert_eq!(node.lines_with("no space left"), 2);
    }
}
