package testimony;

/** Like {@link FailedException}, and Testimony tries the next node. */
public final class ElsewhereException extends FailedException {
    private static final long serialVersionUID = 1;

    /**
     * Reports that this node has certainly not performed the operation.
     *
     * @param reason the text for the report, such as "not the leader"
     */
    public ElsewhereException(String reason) {
        super(reason);
    }
}
