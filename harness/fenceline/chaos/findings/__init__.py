"""What identifies a finding of a campaign, and the baseline of accepted findings."""
