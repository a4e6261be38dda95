//go:build linux

package live_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"choir.example/internal/testutil/tier"
)

// releaseFile returns the only file of the release that matches a pattern.
func releaseFile(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(tier.Input(t, "RELEASE"), pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("%d files of the release are called %s: %v", len(found), pattern, err)
	}
	path, err := filepath.Abs(found[0])
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// must runs a command that must succeed, and returns what it printed.
func must(t *testing.T, dir string, args ...string) string {
	t.Helper()
	out, errs, code := run(dir, os.Environ(), "", args...)
	if code != 0 {
		t.Fatalf("%s: exit %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return out
}

// SHA256SUMS has the correct checksum of every other file.
func TestReleaseSums(t *testing.T) {
	tier.Packages.Require(t)
	dir := filepath.Dir(releaseFile(t, "SHA256SUMS"))
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if out := must(t, dir, "sha256sum", "--check", "--strict", "SHA256SUMS"); strings.Count(out,
		": OK\n") != len(files)-1 {
		t.Errorf("%d files, and of them checked:\n%s", len(files), out)
	}
}

// The lists of modules agree with the binaries.
func TestReleaseModules(t *testing.T) {
	tier.Packages.Require(t)
	for platform, program := range map[string]string{"linux_amd64": "choir", "linux_arm64": "choir",
		"linux_armv7": "choir", "darwin_arm64": "choir", "windows_amd64": "choir.exe"} {
		list := decode[struct {
			BomFormat, SpecVersion string
			Metadata               struct {
				Component struct {
					Version string
					Hashes  []struct{ Content string }
				}
			}
			Components []struct{ PURL string }
		}](t, read(t, releaseFile(t, "choir_*_"+platform+".cdx.json")))
		binary := unpacked(t, releaseFile(t, "choir_*_"+platform+".tar.gz"), program)
		info, err := buildinfo.Read(bytes.NewReader(binary))
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"pkg:golang/stdlib@" + strings.TrimPrefix(info.GoVersion, "go")}
		for _, m := range info.Deps {
			want = append(want, "pkg:golang/"+m.Path+"@"+strings.ReplaceAll(m.Version, "+", "%2B"))
		}
		var got []string
		for _, c := range list.Components {
			got = append(got, c.PURL)
		}
		sum := sha256.Sum256(binary)
		if list.BomFormat != "CycloneDX" || strings.Join(got, "\n") != strings.Join(want, "\n") ||
			list.Metadata.Component.Hashes[0].Content != hex.EncodeToString(sum[:]) {
			t.Errorf("%s: the list is of %+v, with %q, want %q", platform, list.Metadata, got, want)
		}
	}
}

// unpacked returns the content of a file in an archive's only directory.
func unpacked(t *testing.T, archive, name string) []byte {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		h, err := files.Next()
		if err != nil {
			t.Fatalf("%s in %s: %v", name, archive, err)
		}
		if _, path, _ := strings.Cut(h.Name, "/"); path == name {
			body, err := io.ReadAll(files)
			if err != nil {
				t.Fatal(err)
			}
			return body
		}
	}
}

// bareRoot returns a chroot directory with a shell and a few tools, but without choir.
func bareRoot(t *testing.T) string {
	t.Helper()
	if os.Geteuid() != 0 {
		tier.Unsupported(t, "needs root, to install a package into a directory")
	}
	root := t.TempDir()
	for _, dir := range []string{"bin", "sbin", "lib", "lib64"} {
		must(t, root, "mkdir", "-p", "usr/"+dir)
		must(t, root, "ln", "-s", "usr/"+dir, dir)
	}
	var paths []string
	for _, tool := range strings.Fields("sh cat cp getent grep install mkdir rmdir sleep useradd") {
		path, err := exec.LookPath(tool)
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
		paths = append(paths, regexp.MustCompile(`/\S+`).FindAllString(must(t, ".", "ldd", path), -1)...)
	}
	must(t, "/", append([]string{"cp", "--dereference", "--parents", "--target-directory", root},
		paths...)...)
	must(t, root, "mkdir", "-p", "dev", "etc", "var/lib/dpkg/info", "var/lib/dpkg/updates")
	must(t, root, "install", "-d", "-m", "1777", "tmp", "home")
	must(t, root, "mknod", "-m", "666", "dev/null", "c", "1", "3")
	for name, text := range map[string]string{"etc/passwd": "root:x:0:0::/:/bin/sh\n",
		"etc/group": "root:x:0:\n", "var/lib/dpkg/status": ""} {
		write(t, filepath.Join(root, name), text)
	}
	must(t, root, "chmod", "-R", "a+rX", "etc", ".")
	return root
}

// installedPackage returns a root directory in which dpkg has installed the package.
func installedPackage(t *testing.T) string {
	t.Helper()
	archive := releaseFile(t, "choir_*_amd64.deb")
	root := bareRoot(t)
	must(t, root, "dpkg", "--root="+root, "--force-depends", "--install", archive)
	return root
}

// The package creates the users, their directories, and the files that its units and configurations
// refer to.
func TestReleasePackage(t *testing.T) {
	tier.Packages.Require(t)
	t.Parallel()
	root := installedPackage(t)
	named := regexp.MustCompile(`(?m)/(usr|etc|var/lib)/[\w./-]*\w`)
	for _, name := range []string{
		"usr/lib/systemd/system/choir-coordinator.service", "usr/lib/systemd/system/choir-node.service",
		"etc/choir/coordinator.yaml", "etc/choir/node.yaml",
	} {
		paths := named.FindAllString(read(t, filepath.Join(root, name)), -1)
		if len(paths) == 0 {
			t.Errorf("%s names no file", name)
		}
		for _, path := range paths {
			if _, err := os.Stat(filepath.Join(root, path)); err != nil &&
				!strings.HasPrefix(path, "/etc/choir/choir-unseal.") {
				t.Errorf("%s names %s: %v", name, path, err)
			}
		}
	}
	for _, user := range []string{"choir-coordinator", "choir-node"} {
		if out := must(t, root, "chroot", "--userspec="+user, root, "/bin/sh", "-c",
			"cd /var/lib/"+user+" && install -m 600 /etc/group ./probe && echo fine"); out != "fine\n" {
			t.Errorf("%s cannot write its directory: %s", user, out)
		}
	}
	demoRuns(t, "chroot", "--userspec=65532:65532", root, "/usr/bin/choir")
}

// demoRuns runs the demo with an empty environment.
func demoRuns(t *testing.T, choir ...string) {
	t.Helper()
	out, errs, code := run("/", []string{}, "", append(choir, "demo", "--seed", "0")...)
	if code != 0 || !strings.Contains(out, "verified offline: true") {
		t.Errorf("choir demo: exit %d\n%s%s", code, out, errs)
	}
}

// stranger follows docs/how-to/three-coordinators.md as a new user would, up to the first
// prediction, on free ports in a directory with the examples. The rest of the page needs curl.
func stranger(t *testing.T, examples, dir string, shell []string, before string) {
	t.Helper()
	s := &site{t: t, ports: map[string]string{}}
	files, err := filepath.Glob(filepath.Join(examples, "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples in %s: %v", examples, err)
	}
	for _, f := range files {
		if err := os.WriteFile(f, []byte(s.move(read(t, f))), 0o600); err != nil { // keeps owner and mode
			t.Fatal(err)
		}
	}
	script := "set -eu\n" + before + "\n"
	page, _, _ := strings.Cut(read(t, "../docs/how-to/three-coordinators.md"), "\n## Ask over HTTP")
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		script += m[1]
	}
	p := spawn(t, "stranger", dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=/home"},
		append(shell, script)...)
	// Kill the daemons, which outlive the shell.
	t.Cleanup(func() { _ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) })
	if code := p.wait(t, tier.Timeout); code != 0 ||
		!strings.Contains(p.log.String(), "\nprobability 0.") {
		t.Errorf("the commands end with exit code %d", code)
	}
}

// With only the package and a shell, following the guide produces a prediction.
func TestReleasePackageLeadsToPrediction(t *testing.T) {
	tier.Packages.Require(t)
	t.Parallel()
	root := installedPackage(t)
	stranger(t, filepath.Join(root, "usr/share/choir/deploy/local"), root,
		[]string{"chroot", "--userspec=65532:65532", root, "/bin/sh", "-c"},
		"cp -r /usr/share/choir/deploy/local /home/shop && cd /home/shop")
}

// releasedImage returns a container of the release image, and the directory that holds its files.
func releasedImage(t *testing.T) (b *builder, container, root string) {
	t.Helper()
	archive := releaseFile(t, "choir_*_oci.tar")
	b = newBuilder(t)
	container = b.run("from", b.run("pull", "--quiet", "oci-archive:"+archive))
	t.Cleanup(func() { b.run("rm", container) })
	return b, container, b.run("mount", container)
}

// The demo runs with the image's files, as the image's user.
func TestReleaseImage(t *testing.T) {
	tier.Packages.Require(t)
	t.Parallel()
	_, _, root := releasedImage(t)
	demoRuns(t, "chroot", "--userspec=65532:65532", root, "/choir")
}

// With only the image, following the guide also produces a prediction.
func TestReleaseImageLeadsToPrediction(t *testing.T) {
	tier.Packages.Require(t)
	t.Parallel()
	_, _, root := releasedImage(t)
	in := "env -i HOME=/var/lib/choir unshare --root=" + root +
		" --wd=/var/lib/choir/local --setgid=65532 --setuid=65532 /choir"
	stranger(t, filepath.Join(root, "var/lib/choir/local"), t.TempDir(), []string{"sh", "-c"},
		"choir() { "+in+" \"$@\"; }")
}
