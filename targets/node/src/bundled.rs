//! The server of a bundled protocol, by its name. Generic code is compiled with its caller, so
//! this stands here and not in the command line, which `--release` optimises less.

use futures_util::future::BoxFuture;
use testimony_consensus::protocols::{self, Task};
use testimony_consensus::replica::Servable;

use crate::error::NodeError;
use crate::options::NodeOptions;
use crate::server::process::serve;

/// A server that runs until SIGTERM.
type Server = BoxFuture<'static, Result<(), NodeError>>;

/// The server that `options` describe; `None` if no protocol has that name.
pub fn serve_bundled(options: NodeOptions) -> Option<Server> {
    #[cfg(feature = "systems")]
    if options.protocol == "openraft" {
        let served = crate::openraft::serve_openraft(options, std::future::pending());
        return Some(Box::pin(served));
    }
    protocols::with(&options.protocol.clone(), Serve(options))
}

/// Runs a node of whichever bundled protocol it is.
struct Serve(NodeOptions);

impl Task for Serve {
    type Outcome = Server;

    fn carry_out<R: Servable>(self) -> Self::Outcome {
        Box::pin(serve::<R>(self.0, std::future::pending()))
    }
}
