name: Stand-in for actions/cache/restore
description: For script/check-container, which cannot reach GitHub.
inputs:
  path: {description: As in the original}
  key: {description: As in the original}
  restore-keys: {description: As in the original}
outputs:
  cache-hit:
    description: As in the original
    value: ${{ steps.main.outputs.cache-hit }}
runs:
  using: composite
  steps:
    - id: main
      shell: bash
      env:
        PATHS: ${{ inputs.path }}
        KEY: ${{ inputs.key }}
        RESTORE_KEYS: ${{ inputs.restore-keys }}
      run: |
        if [ -e "/store/$KEY.tar" ]; then
          tar -xf "/store/$KEY.tar"
          echo cache-hit=true >>"$GITHUB_OUTPUT"
        elif [ -n "$RESTORE_KEYS" ] && latest=$(ls -t "/store/$RESTORE_KEYS"* 2>/dev/null | head -n 1); then
          tar -xf "$latest"
        fi
