# The findings of the nightly campaign that you have examined and accepted. Commit this file.
# The campaign prints the command that adds an entry:
#   fenceline chaos accept FINDING --reason 'why it is acceptable' [--until YYYY-MM-DD]
# See reference/chaos-files.md in Fenceline's documentation.
