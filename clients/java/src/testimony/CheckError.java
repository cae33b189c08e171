package testimony;

/** Says that a history did not pass. Test frameworks show it as a failed assertion. */
public final class CheckError extends AssertionError {
    private static final long serialVersionUID = 1;

    /** Why a history did not pass. */
    public enum Kind {
        /** No order of the operations explains the history. */
        VIOLATION,
        /** The checker reached a limit before it reached a verdict. */
        UNDECIDED,
        /** Nothing was tested, or the checker refused the history or an option. */
        NO_VERDICT
    }

    /** Why the history did not pass. */
    private final Kind kind;

    CheckError(Kind kind, String message) {
        super(message);
        this.kind = kind;
    }

    /** {@return why the history did not pass} */
    public Kind kind() {
        return kind;
    }
}
