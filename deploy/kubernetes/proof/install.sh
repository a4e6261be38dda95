# install_tools DIR unpacks Kubernetes and etcd from conda-forge into DIR/conda, and the container
# runtime from Debian into DIR/debian. It installs nothing on the host, and starts no service.
install_tools() {
  local dir=$1 kubernetes=1.34.3 etcd=3.4.16 package
  local packages=(containerd runc containernetworking-plugins buildah busybox-static dnsmasq-base
    iproute2 openssl)
  if [ ! -x "$dir/conda/bin/kubelet" ]; then
    micromamba create -q -y -p "$dir/conda" --override-channels -c conda-forge \
      kubernetes-server=$kubernetes kubernetes-client=$kubernetes etcd=$etcd
  fi
  [ -d "$dir/debian" ] && return
  rm -rf "$dir/download"
  mkdir -p "$dir/download/partial"
  # This also fetches the libraries that the host lacks.
  apt-get install -qq --download-only --reinstall --no-install-recommends \
    -o Dir::Cache::archives="$dir/download" "${packages[@]}"
  for package in "$dir"/download/*.deb; do dpkg-deb -x "$package" "$dir/download/root"; done
  mv "$dir/download/root" "$dir/debian"
  rm -r "$dir/download"
}
