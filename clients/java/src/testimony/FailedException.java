package testimony;

/**
 * Says that an operation did not take effect, and never will. A timeout does not prove that.
 *
 * <p>It counts only if it is thrown itself, and not as the cause of another exception. A cause may
 * describe only the last of several attempts.
 */
public class FailedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /**
     * Reports a certain failure.
     *
     * @param reason the text for the report
     */
    public FailedException(String reason) {
        super(reason);
    }
}
