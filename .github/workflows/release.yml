name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
  workflow_dispatch: # a dry run, which publishes nothing

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # Go records the tag as the version of the module.
          persist-credentials: false
      - name: Compare the tag with the changelog
        if: github.ref_type == 'tag'
        run: .ci/version "$GITHUB_REF_NAME"
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # A release must not contain files that another workflow has cached.
      - uses: actions/setup-node@v7 # npm installs the dependencies of the extension for VS Code.
        with:
          node-version: 26
          package-manager-cache: false
      # The runner's 14 GB of disk do not hold the build caches of all platforms.
      - run: make release CLEAR_CACHE=1 REPOSITORY="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/divvy"
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist/
          if-no-files-found: error
          retention-days: 7

  # The only job with write access runs no code from the repository.
  publish:
    if: github.event_name == 'push'
    needs: [test, build]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      attestations: write
      id-token: write # signs the attestations
    env:
      REGISTRY: ghcr.io
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - name: Verify the checksums
        working-directory: dist
        run: sha256sum --check SHA256SUMS
      # The runner has skopeo and helm. These steps can be repeated, so they precede the release.
      - name: Log in to the registry
        env:
          TOKEN: ${{ github.token }}
        run: |
          skopeo login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Publish the image and the chart
        id: push
        shell: bash # sets pipefail
        working-directory: dist
        run: |
          # Registries accept only lower-case names, and no plus sign in a tag.
          owner=${GITHUB_REPOSITORY_OWNER,,}
          version=${GITHUB_REF_NAME#v}
          version=${version//+/-}

          for suffix in "" -root; do
            tag=$version$suffix
            skopeo copy --all --preserve-digests --retry-times 3 --digestfile "$RUNNER_TEMP/digest" \
              "oci-archive:divvy-$version-image.tar:$tag" "docker://$REGISTRY/$owner/divvy:$tag"
            echo "image$suffix=$(cat "$RUNNER_TEMP/digest")" >>"$GITHUB_OUTPUT"
          done

          helm push "divvy-$version.tgz" "oci://$REGISTRY/$owner/charts" 2>&1 | tee "$RUNNER_TEMP/pushed"
          sed -n 's/^Digest: /chart=/p' "$RUNNER_TEMP/pushed" >>"$GITHUB_OUTPUT"
          echo "namespace=$REGISTRY/$owner" >>"$GITHUB_OUTPUT"
      - name: Attest the image
        uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ steps.push.outputs.namespace }}/divvy
          subject-digest: ${{ steps.push.outputs.image }}
      - name: Attest the image that runs as root
        uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ steps.push.outputs.namespace }}/divvy
          subject-digest: ${{ steps.push.outputs.image-root }}
      - name: Attest the chart
        uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ steps.push.outputs.namespace }}/charts/divvy
          subject-digest: ${{ steps.push.outputs.chart }}
      - name: Attest the files
        uses: actions/attest-build-provenance@v4
        with:
          subject-path: dist/*
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --prerelease="$PRERELEASE" \
            --title "divvy $GITHUB_REF_NAME" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md) and the [installation guide]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/docs/install.md)."
