# build_images writes archives to $work/images: choir under two tags, busybox, and the pods' pause.
build_images() (
  local containerfile=$repo/deploy/container/Containerfile applet
  mkdir "$work/images"
  cd "$work/images"
  echo '{"default": [{"type": "insecureAcceptAnything"}]}' >policy.json # all are built here

  # The steps at the top of the Containerfile, with the binary that is under test.
  cp "$repo/LICENSE" .
  sed -n 's/^#   \(install .*\)/\1/p' "$containerfile" | bash -e
  cp "$work/bin/choir" build/choir
  build_image "$containerfile" build localhost/choir:1 localhost/choir:2

  install -D -t busybox/bin "$debian/bin/busybox"
  for applet in sh sleep tar chown test; do ln -s busybox busybox/bin/$applet; done
  printf '%s\n' 'FROM scratch' 'COPY bin /bin' 'ENV PATH=/bin' >busybox.file
  build_image busybox.file busybox docker.io/library/busybox:1.37 # as the manifests name it
  printf '%s\n' 'USER 65535' 'ENTRYPOINT ["/bin/sleep", "9999999"]' | cat busybox.file - >pause.file
  build_image pause.file busybox localhost/pause:1
)

# build_image CONTAINERFILE DIR TAG...
build_image() {
  local buildah=(buildah --storage-driver vfs) tag
  "${buildah[@]}" bud -q --pull-never --isolation chroot --signature-policy policy.json \
    -t "$3" -f "$1" "$2" >/dev/null
  for tag in "${@:3}"; do
    "${buildah[@]}" push -q --signature-policy policy.json "$3" \
      "docker-archive:${tag//[\/:]/-}.tar:$tag"
  done
}
