name: Stand-in for actions/upload-artifact
description: For script/check-container, which cannot reach GitHub.
inputs:
  path: {description: As in the original}
runs:
  using: composite
  steps:
    - id: main
      shell: bash
      env:
        PATHS: ${{ inputs.path }}
      run: |
        # The original selects its files with this library.
        npm install --silent --prefix /tmp/glob @actions/glob@0.5
        mkdir "/store/artifact-$GITHUB_RUN_ID"
        node -e 'require("/tmp/glob/node_modules/@actions/glob").create(process.env.PATHS, {matchDirectories: false})
          .then(globber => globber.glob()).then(files => files.forEach(file => console.log(path.relative(".", file))))' |
          grep -v ^::debug | xargs -d '\n' cp --parents -t "/store/artifact-$GITHUB_RUN_ID"
