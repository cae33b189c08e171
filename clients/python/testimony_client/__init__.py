"""Write a client for Testimony, record histories in your tests, and check them."""

from .checking import CheckError, Passed, Undecided, Violation, check
from .client import Elsewhere, Failed, Node, serve
from .model import serve_model
from .recorder import Operation, Process, Recorder

__all__ = [
    "CheckError",
    "Elsewhere",
    "Failed",
    "Node",
    "Operation",
    "Passed",
    "Process",
    "Recorder",
    "Undecided",
    "Violation",
    "check",
    "serve",
    "serve_model",
]
