//! Completes the error of a node that ended before the cluster served.
//!
//! This happens after the run and outside of its lab, since a further read of a file would change a
//! run of the virtual lab.

use testimony_engine::RunSpec;
use testimony_lab::Death;

use crate::files::run_folder::RunFolder;
use crate::shell::failure::Failure;
use crate::shell::failure::stored::StoredFailure;

/// The C library's text for `EADDRINUSE`, in lower case.
const PORT_IS_TAKEN: &str = "address already in use";

/// Adds the end of the node's stdout, where many servers write their errors, and advice on a port
/// that is taken. Any other failure stays as it is.
pub(crate) fn explain(failure: Failure, plan: &RunSpec, folder: &RunFolder) -> Failure {
    let Some(node) = failure
        .broke_off()
        .and_then(|run| run.died_at_start.as_ref())
    else {
        return failure;
    };

    let mut explained = StoredFailure::of(&failure);
    if let Some(stdout) = Death::quote_stdout_in(&folder.file(&format!("nodes/{node}"))) {
        explained.why += &format!("\n{stdout}");
    }

    if !plan.has_addresses() && explained.why.to_lowercase().contains(PORT_IS_TAKEN) {
        explained.why += "\nhint: a node may have bound one port twice, or a port of another \
                          node. Each needs ports of its own, such as {port} and {peer-port}";
        if testimony_lab::is_linux() {
            explained.why += ". If all nodes must use the same ports, set `lab = \"netns\"`";
        }
    }
    explained.into()
}
