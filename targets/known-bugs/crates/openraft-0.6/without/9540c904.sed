# A follower that gets unapplied entries again deletes its log from there, and then appends them.
s/if local\.log_id == log_id /&\&\& false /
