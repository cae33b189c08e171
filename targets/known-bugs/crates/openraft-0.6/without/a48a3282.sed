# A voter also refuses a log that is newer than its own, if it is shorter.
s/if msg\.last_log_id < self\.last_log_id /&|| msg.last_log_id.index < self.last_log_id.index /
