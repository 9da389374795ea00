"""Runs the user's playbook or script on blank machines, discovers the cluster that it built, and caches the disks."""
