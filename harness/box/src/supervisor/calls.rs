//! The table of system calls: which ones take virtual time, and which part of the box decides them.
//! A call that stands nowhere in it is unknown.

use std::rc::Rc;

use libc::*;
use rustix::io::Errno;
use testimony_engine::plan::virtual_lab::Difference;

use super::Supervisor;
use crate::files;
use crate::kernel::names;
use crate::machine::call::{Answer, Call, Decision, Reply};
use crate::machine::descriptor::Descriptor;
use crate::processes::{children, duplicates, inquiries, kills, random_device};
use crate::terms::{MARK_TIME_ZERO_CALL, REQUEST_CALL};
use crate::waiting::{futex, interceptions, locks, polls, signalfd, sleeps, streams, timers};

/// The result of the kernel's `getpriority` for a nice value of 0.
const NICE_ZERO: i64 = 20;

/// The calls that never block and give the same answer in every run. The filter lets them pass.
#[rustfmt::skip]
pub(super) const UNTRACED: &[i64] = &[
    SYS_mmap, SYS_munmap, SYS_mprotect, SYS_mremap, SYS_madvise, SYS_brk, SYS_mincore,
    SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_rt_sigpending, SYS_sigaltstack,
    SYS_getpid, SYS_gettid, SYS_getppid, SYS_getpgid, SYS_getpgrp, SYS_getsid, SYS_setpgid,
    SYS_setsid, SYS_getuid, SYS_geteuid, SYS_getgid, SYS_getegid, SYS_getresuid, SYS_getresgid,
    SYS_setuid, SYS_setgid, SYS_setreuid, SYS_setregid, SYS_setresuid, SYS_setresgid,
    SYS_setgroups, SYS_capget, SYS_capset, SYS_arch_prctl, SYS_prctl, SYS_set_robust_list,
    SYS_getrlimit, SYS_setrlimit, SYS_prlimit64, SYS_umask, SYS_getcwd, SYS_chdir, SYS_fchdir,
    SYS_lseek, SYS_pipe, SYS_pipe2, SYS_socketpair, SYS_eventfd, SYS_eventfd2,
    SYS_epoll_create, SYS_epoll_create1, SYS_epoll_ctl, SYS_memfd_create, SYS_pidfd_open,
    SYS_fadvise64, SYS_readahead, SYS_shmget, SYS_shmat, SYS_shmdt, SYS_shmctl,
    SYS_inotify_init, SYS_inotify_init1, SYS_inotify_add_watch, SYS_inotify_rm_watch,
];

/// The calls that fail with `ENOSYS`. Programs then use an older call, or do without.
#[rustfmt::skip]
const UNIMPLEMENTED: &[i64] = &[
    SYS_clone3, SYS_statx, SYS_openat2, SYS_rseq, SYS_membarrier,
    SYS_get_mempolicy, SYS_set_mempolicy, SYS_mbind, SYS_pkey_alloc,
];

/// The calls that only tune the machine. They succeed and do nothing.
#[rustfmt::skip]
const NO_OPS: &[i64] = &[
    SYS_sched_setscheduler, SYS_sched_setparam, SYS_sched_getscheduler,
    SYS_setpriority, SYS_ioprio_set, SYS_mlock, SYS_mlock2, SYS_mlockall, SYS_munlock,
    SYS_munlockall, SYS_getgroups, SYS_sync, SYS_syncfs,
];

/// The calls that take no virtual time, because no other thread can change their answer.
#[rustfmt::skip]
const TIMELESS: &[i64] = &[
    SYS_uname, SYS_sysinfo, SYS_sched_getaffinity, SYS_getcpu, SYS_getpriority, SYS_clock_getres,
    SYS_sched_getparam, SYS_sched_get_priority_max, SYS_sched_get_priority_min,
    SYS_set_tid_address, SYS_statfs, SYS_fstatfs, SYS_getsockname, SYS_getpeername,
    SYS_setsockopt, SYS_getsockopt, SYS_execve, SYS_execveat, SYS_socket, SYS_dup,
    SYS_rt_sigaction, SYS_ioctl, SYS_sched_setaffinity, MARK_TIME_ZERO_CALL,
];

/// The calls that change the names in a folder.
#[rustfmt::skip]
const FOLDER_CHANGES: &[i64] = &[
    SYS_rename, SYS_renameat, SYS_renameat2, SYS_unlink, SYS_unlinkat, SYS_mkdir, SYS_mkdirat,
    SYS_rmdir, SYS_link, SYS_linkat, SYS_symlink, SYS_symlinkat, SYS_mknod, SYS_mknodat,
];

/// The calls that the kernel executes unchanged in the thread's turn. None blocks.
#[rustfmt::skip]
const PASSED_TO_KERNEL: &[i64] = &[
    SYS_clone, SYS_fork, SYS_vfork, SYS_execve, SYS_execveat, SYS_exit, SYS_exit_group,
    SYS_access, SYS_faccessat, SYS_faccessat2, SYS_readlink, SYS_readlinkat,
    SYS_chmod, SYS_fchmod, SYS_fchmodat, SYS_chown, SYS_fchown, SYS_lchown, SYS_fchownat,
    SYS_truncate, SYS_utime, SYS_utimes, SYS_utimensat, SYS_sched_get_priority_max,
    SYS_sched_get_priority_min,
];

/// The system calls for extended attributes. They are refused, because not every file system has
/// them.
const EXTENDED_ATTRIBUTES: std::ops::RangeInclusive<i64> = SYS_setxattr..=SYS_fremovexattr;

impl Supervisor {
    /// Whether the call takes no virtual time, and no other thread may run before it.
    pub(super) fn is_timeless(&mut self, call: &Call) -> bool {
        let process = self.machine.process(call.process);
        match call.number {
            SYS_read | SYS_pread64 | SYS_readv | SYS_fstat | SYS_getdents64 | SYS_close => {
                process.is_ok_and(|process| process.unchanging_descriptors.contains(&call.int(0)))
            }
            SYS_open | SYS_openat | SYS_stat | SYS_lstat | SYS_newfstatat | SYS_access
            | SYS_faccessat | SYS_faccessat2 | SYS_readlink | SYS_readlinkat => {
                self.files.reads_unchanging_file(call)
            }
            SYS_fcntl => !matches!(call.int(1), F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW),
            number => [TIMELESS, UNIMPLEMENTED, NO_OPS]
                .iter()
                .any(|calls| calls.contains(&number)),
        }
    }

    /// Decides what happens to an intercepted system call. The answer is a result, a wait, or
    /// `Reply::Kernel` if the kernel is to execute the call.
    pub(super) fn decide(&mut self, call: &mut Call) -> Answer {
        // The lab may have asked to decide on this call first, as it does for syncs.
        match interceptions::hold(&mut self.machine, call)? {
            Some(reply) => Ok(reply),
            None => self.dispatch_call(call),
        }
    }

    /// Dispatches an intercepted Linux system call to the function that emulates it.
    fn dispatch_call(&mut self, call: &mut Call) -> Answer {
        let machine = &mut self.machine;
        match call.number {
            // Waits and locks
            SYS_futex => futex::futex(machine, call),
            SYS_epoll_wait | SYS_epoll_pwait | SYS_epoll_pwait2 => self.emulate_epoll_wait(call),
            SYS_poll | SYS_ppoll => self.emulate_poll(call),
            SYS_select | SYS_pselect6 => polls::select(machine, call),
            SYS_nanosleep | SYS_clock_nanosleep => sleeps::sleep(machine, call),
            SYS_sched_yield => sleeps::sched_yield(machine, call),
            SYS_fsync | SYS_fdatasync | SYS_sync_file_range | SYS_msync => {
                sleeps::sync(machine, call)
            }
            SYS_pause | SYS_rt_sigsuspend => sleeps::suspend(call),
            SYS_rt_sigtimedwait => sleeps::rt_sigtimedwait(machine, call),
            SYS_flock => locks::flock(machine, call),

            // Timers
            SYS_alarm => timers::alarm(machine, call),
            SYS_getitimer | SYS_setitimer => timers::itimer(machine, call),
            SYS_timerfd_create => timers::timerfd_create(machine, call),
            SYS_timerfd_gettime | SYS_timerfd_settime => timers::timerfd(machine, call),
            SYS_timer_create => timers::timer_create(machine, call),
            SYS_timer_settime..=SYS_timer_delete => timers::timer(machine, call),

            // Signals and child processes
            SYS_rt_sigaction => children::sigaction(machine, call),
            SYS_signalfd | SYS_signalfd4 => signalfd::signalfd(machine, call),
            SYS_wait4 | SYS_waitid => children::wait(machine, call),
            SYS_kill
            | SYS_tkill
            | SYS_tgkill
            | SYS_pidfd_send_signal
            | SYS_rt_sigqueueinfo
            | SYS_rt_tgsigqueueinfo => kills::kill(machine, call),

            // Files
            SYS_open | SYS_openat | SYS_creat => self.emulate_open(call),
            SYS_stat | SYS_lstat | SYS_fstat | SYS_newfstatat => self.files.stat(machine, call),
            SYS_statfs | SYS_fstatfs => files::statfs(machine, call),
            SYS_getdents64 => self.files.getdents64(machine, call),
            SYS_dup | SYS_dup2 | SYS_dup3 => duplicates::duplicate(machine, call),
            SYS_fcntl => self.emulate_fcntl(call),
            SYS_copy_file_range => self.copy_file_range(call),
            SYS_splice => self.refuse_splice(call),

            // An `ioctl` is intercepted on the standard output, or if it lists network interfaces.
            SYS_ioctl if call.int(0) == STDOUT_FILENO => self.files.control_output(machine, call),
            SYS_ioctl => self.network.list_interfaces(machine, call),
            SYS_socket => self.network.socket(machine, call),

            // Operations on an open file or socket
            SYS_read | SYS_readv | SYS_pread64 | SYS_preadv | SYS_preadv2 | SYS_recvfrom
            | SYS_recvmsg | SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_pwritev2
            | SYS_sendto | SYS_sendmsg | SYS_sendfile | SYS_ftruncate | SYS_fallocate
            | SYS_bind | SYS_listen | SYS_connect | SYS_accept | SYS_accept4 | SYS_getsockname
            | SYS_getpeername | SYS_setsockopt | SYS_getsockopt | SYS_recvmmsg | SYS_sendmmsg
            | SYS_shutdown => self.decide_descriptor_call(call),

            _ => self.decide_simple_call(call),
        }
    }

    /// Answers `epoll_wait`, with the hang-ups of sockets as TCP would report them.
    fn emulate_epoll_wait(&mut self, call: &mut Call) -> Answer {
        let translate = &mut |file, found| self.network.translate_hang_up(file, found);
        polls::epoll_wait(&mut self.machine, call, translate)
    }

    /// Answers `poll`, with the hang-ups of sockets as TCP would report them.
    fn emulate_poll(&mut self, call: &mut Call) -> Answer {
        let translate = &mut |file, found| self.network.translate_hang_up(file, found);
        polls::poll(&mut self.machine, call, translate)
    }

    /// Answers `open`. The emulated network supplies the contents of `/proc/net/tcp`.
    fn emulate_open(&mut self, call: &mut Call) -> Answer {
        let network = &self.network;
        self.files
            .open(&mut self.machine, call, &mut |machine, call, name| {
                network.table_of_listeners(machine, call, name)
            })
    }

    /// Answers an `fcntl` that waits for a lock or copies a descriptor. The kernel gets the others.
    fn emulate_fcntl(&mut self, call: &mut Call) -> Answer {
        match call.int(1) {
            F_SETLKW | F_OFD_SETLKW => locks::wait_for_lock(&mut self.machine, call),
            F_DUPFD | F_DUPFD_CLOEXEC => duplicates::duplicate(&mut self.machine, call),
            _ => Ok(Reply::Kernel),
        }
    }

    /// Lets the kernel copy between two files of the run. A file from outside counts as being on
    /// another file system, since machines differ in that.
    fn copy_file_range(&mut self, call: &Call) -> Answer {
        let machine = &mut self.machine;
        let process = machine.process(call.process)?;
        if process.unchanging_descriptors.contains(&call.int(0)) {
            return Err(Errno::XDEV);
        }
        let target = machine.descriptor(call, call.int(2))?;
        if !target.may_wait() {
            self.files.inodes.modify(&target.stat, machine.clock.now());
        }
        Ok(Reply::Kernel)
    }

    /// Refuses `splice`, so that Go and Rust fall back to `read` and `write`. They begin with a
    /// socket and a pipe, so a call with a file may come from a program that cannot do without.
    fn refuse_splice(&mut self, call: &Call) -> Answer {
        for side in [0, 2] {
            if !self.machine.descriptor(call, call.int(side))?.may_wait() {
                self.machine.journal.note_difference(Difference::Splice);
            }
        }
        Err(Errno::INVAL)
    }

    /// Dispatches a system call whose first argument is a descriptor: a read, a write or an
    /// operation on a socket.
    fn decide_descriptor_call(&mut self, call: &mut Call) -> Answer {
        let machine = &mut self.machine;
        let network = &mut self.network;
        let descriptor = machine.descriptor(call, call.int(0))?;
        self.survey.note_call(machine, network, call, &descriptor);

        match call.number {
            SYS_bind => network.bind(machine, call, &descriptor),
            SYS_listen => network.listen(machine, &descriptor),
            SYS_connect => network.connect(machine, call, descriptor),
            SYS_accept | SYS_accept4 => network.accept(machine, call, descriptor),
            SYS_shutdown => network.shutdown(call, &descriptor),
            SYS_getsockname | SYS_getpeername => network.name(call, &descriptor),
            SYS_setsockopt => network.setsockopt(machine, call, &descriptor),
            SYS_getsockopt => network.getsockopt(machine, call, &descriptor),

            SYS_pread64 | SYS_preadv | SYS_preadv2 => streams::read(machine, call, descriptor),
            SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg => {
                self.decide_read(call, descriptor)
            }
            _ => self.decide_write(call, descriptor),
        }
    }

    /// Dispatches a call of the `read` or `recv` family by the kind of its descriptor.
    fn decide_read(&mut self, call: &mut Call, descriptor: Rc<Descriptor>) -> Answer {
        let machine = &mut self.machine;
        let network = &mut self.network;
        if call.number == SYS_read
            && let Some(signal_set) = signalfd::set_of(machine, call)
        {
            // An eventfd stands in for the signalfd, so the kernel cannot answer.
            signalfd::read(machine, call, &descriptor, signal_set)
        } else if let Some(index) = network.udp_index(&descriptor) {
            network.receive_datagram(machine, call, descriptor, index)
        } else if call.number == SYS_recvmmsg {
            streams::messages(machine, call, descriptor)
        } else {
            network.receive(machine, call, descriptor)
        }
    }

    /// Dispatches a call that writes, sends or resizes by the kind of its descriptor.
    fn decide_write(&mut self, call: &mut Call, descriptor: Rc<Descriptor>) -> Answer {
        let machine = &mut self.machine;
        let network = &mut self.network;
        match call.number {
            // A signalfd or a timerfd refuses writes, but the eventfd in its place would not.
            SYS_write | SYS_writev if machine.is_read_only(call, call.int(0)) => Err(Errno::INVAL),
            SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg | SYS_sendmmsg
                if let Some(index) = network.udp_index(&descriptor) =>
            {
                network.send_datagram(machine, call, &descriptor, index)
            }
            _ => self.write_to_file_or_stream(call, descriptor),
        }
    }

    /// Dispatches a write to a file, a pipe or a socket other than UDP. A file also gets a new time
    /// of modification.
    fn write_to_file_or_stream(&mut self, call: &mut Call, descriptor: Rc<Descriptor>) -> Answer {
        let machine = &mut self.machine;
        let is_file = !descriptor.may_wait();
        if is_file {
            self.files
                .inodes
                .modify(&descriptor.stat, machine.clock.now());
        } else if matches!(call.number, SYS_sendfile | SYS_sendmmsg) {
            self.network.prepare_send(machine, call, &descriptor)?;
        }

        match call.number {
            _ if let Decision::CutShort(bytes) = call.decision => {
                streams::write_part(machine, call, bytes)
            }
            SYS_ftruncate => Ok(Reply::Kernel),
            SYS_fallocate => files::fallocate(machine, call, &descriptor),
            SYS_sendfile => streams::sendfile(machine, call, descriptor),
            SYS_sendmmsg => streams::messages(machine, call, descriptor),
            SYS_pwrite64 | SYS_pwritev | SYS_pwritev2 => streams::write(machine, call, descriptor),
            _ => self.network.send(machine, call, descriptor),
        }
    }

    /// Answers the intercepted system calls that neither wait nor transfer data. `Reply::Kernel`
    /// lets the kernel execute the call, and `Reply::Unknown` reports it as unsupported.
    fn decide_simple_call(&mut self, call: &Call) -> Answer {
        let machine = &mut self.machine;
        match call.number {
            // The kernel executes these, but our own records have to follow.
            SYS_close => self.track_close(call),
            SYS_close_range => self.track_close_range(call),
            SYS_set_tid_address => self.track_tid_address(call),

            // Emulate inquiries about the system, whose real answers vary by run or machine.
            SYS_clock_gettime | SYS_clock_getres | SYS_gettimeofday | SYS_time | SYS_times
            | SYS_getrusage => inquiries::time(machine, call),
            SYS_getrandom => inquiries::getrandom(machine, call),
            SYS_uname => inquiries::uname(call),
            SYS_sysinfo => inquiries::sysinfo(machine, call),
            SYS_sched_getaffinity => inquiries::sched_getaffinity(call),
            SYS_sched_setaffinity => inquiries::sched_setaffinity(machine, call),
            SYS_sched_getparam => answer_with_priority_zero(call),
            SYS_getcpu => inquiries::getcpu(call),
            SYS_getpriority => Ok(Reply::Value(NICE_ZERO)),

            // The test harness talks to the sandbox through these two calls, which no kernel has.
            REQUEST_CALL => self.answer_request(call),
            MARK_TIME_ZERO_CALL => self.mark_time_zero(),

            SYS_clone if escapes_supervision(clone_flags(call)) => Ok(Reply::Unknown(
                "clone out of the supervisor's sight".to_owned(),
            )),

            number => self.look_up_fixed_answer(number),
        }
    }

    /// Records the start of the test, from which the times of breakpoints count.
    fn mark_time_zero(&mut self) -> Answer {
        self.survey.start_clock(self.machine.clock.now());
        Reply::DONE
    }

    /// Answers a system call whose arguments do not matter, by the list that holds its number.
    fn look_up_fixed_answer(&mut self, number: i64) -> Answer {
        if FOLDER_CHANGES.contains(&number) {
            self.files.inodes.last_folder_change = self.machine.clock.now();
            Ok(Reply::Kernel)
        } else if PASSED_TO_KERNEL.contains(&number) {
            Ok(Reply::Kernel)
        } else if NO_OPS.contains(&number) {
            Reply::DONE
        } else if UNIMPLEMENTED.contains(&number) {
            Err(Errno::NOSYS)
        } else if EXTENDED_ATTRIBUTES.contains(&number) {
            Err(Errno::NOTSUP)
        } else {
            Ok(Reply::Unknown(names::of_call(number)))
        }
    }

    /// Forgets the descriptor that the kernel is about to close.
    fn track_close(&mut self, call: &Call) -> Answer {
        random_device::replace_at_close(&mut self.machine, call)?;
        let fd = call.int(0);
        self.machine.process(call.process)?.close(&(fd..=fd));
        Ok(Reply::Kernel)
    }

    /// Forgets the descriptors of a `close_range`, unless it only marks them as close-on-exec.
    fn track_close_range(&mut self, call: &Call) -> Answer {
        let closes_now = call.args[2] & u64::from(CLOSE_RANGE_CLOEXEC) == 0;
        if closes_now {
            let closed = call.int(0)..=(call.int(1) & i32::MAX);
            self.machine.process(call.process)?.close(&closed);
        }
        Ok(Reply::Kernel)
    }

    /// Remembers which futex to wake when the calling thread exits.
    fn track_tid_address(&mut self, call: &Call) -> Answer {
        self.machine.thread(call.thread)?.exit_futex = call.args[0];
        Ok(Reply::Kernel)
    }
}

/// Answers `sched_getparam` as for a thread without a real-time priority.
fn answer_with_priority_zero(call: &Call) -> Answer {
    call.thread.write(call.args[1], &0_i32.to_ne_bytes())?;
    Reply::DONE
}

/// The `flags` argument of a call of `clone`.
fn clone_flags(call: &Call) -> i32 {
    call.int(0)
}

/// Whether a clone with these flags would not be traced, would have other numbers for processes, or
/// could close the descriptors of another process.
fn escapes_supervision(flags: i32) -> bool {
    flags & (CLONE_UNTRACED | CLONE_NEWPID) != 0
        || flags & (CLONE_FILES | CLONE_THREAD) == CLONE_FILES
}
