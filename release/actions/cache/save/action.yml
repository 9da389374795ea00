name: Stand-in for actions/cache/save
description: For script/check-container, which cannot reach GitHub.
inputs:
  path: {description: As in the original}
  key: {description: As in the original}
runs:
  using: composite
  steps:
    - id: main
      shell: bash
      env:
        PATHS: ${{ inputs.path }}
        KEY: ${{ inputs.key }}
      run: |
        # As on GitHub, an entry is never replaced.
        [ -e "/store/$KEY.tar" ] || tar --sparse -cf "/store/$KEY.tar" $PATHS
