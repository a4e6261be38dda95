package upcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/privacy/seal"
)

// unitTemplate is the systemd unit that choir join writes. It runs the node as the user who joined,
// so that this user's commands can still reach the node.
//
// It has the sandboxing options of deploy/systemd/choir-node.service, with two exceptions. It omits
// the options that need a dedicated user (RemoveIPC, PrivateUsers, a hidden home directory). It
// also omits those that would break a trainer, which here is a child process of the node:
// MemoryDenyWriteExecute forbids just-in-time compilers, and PrivateDevices and ProtectClock hide
// GPUs. AF_NETLINK is allowed because PyTorch uses it to list network interfaces.
const unitTemplate = `# Written by choir join.
[Unit]
Description=choir node %s (federated learning)
After=network-online.target
Wants=network-online.target
StartLimitIntervalSec=0

[Service]
Type=exec
User=%d
ExecStart=%s node --config %s
ExecReload=/bin/kill -HUP $MAINPID
# Proxy settings such as HTTPS_PROXY go in a file that only root can read, unlike this unit.
EnvironmentFile=%s
Restart=always
RestartSec=5
CPUWeight=50
IOWeight=50
LimitCORE=0
UMask=0077

# The node and its trainer can write only here. Add other directories with systemctl edit.
ReadWritePaths=%s
ProtectSystem=strict
ProtectHome=read-only
PrivateTmp=%t

CapabilityBoundingSet=%s
AmbientCapabilities=
NoNewPrivileges=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectProc=invisible
KeyringMode=private
LockPersonality=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
`

// writeUnit writes a systemd unit on Linux. On every system, it returns instructions for running
// the node as a service.
func (m *member) writeUnit() (path, steps string, err error) {
	program, err := os.Executable()
	if err != nil {
		return "", "", err
	}
	if runtime.GOOS != "linux" {
		return "", fmt.Sprintf("configure the system to run this command at start-up:\n  %s node "+
			"--config %s",
			cli.ShellQuote(program), cli.ShellQuote(m.configPath())), nil
	}
	// Proxy settings reach the service through an environment file, which systemd reads as root.
	// The user is therefore told to install a copy in /etc/choir, where the node cannot replace it.
	name, steps := "choir-node-"+m.Name, "run:\n"
	installed := "/etc/choir/" + name + ".env"
	environmentFile := "-" + installed // the "-" makes the file optional
	certificates, err := certificatePaths()
	if err != nil {
		return "", "", err
	}
	if variables := proxyVariables(certificates); variables != "" {
		// Write the proxy settings to the directory that holds the node's keys, because git ignores
		// that directory.
		own := filepath.Join(m.config.Dir, "proxy.env")
		if err := seal.WriteFile(own, []byte(variables)); err != nil {
			return "", "", err
		}
		steps += fmt.Sprintf("  sudo install -D -m 0600 %s %s\n", cli.ShellQuote(own), installed)
		environmentFile = installed
	}
	path = filepath.Join(m.dir, name+".service")
	steps += fmt.Sprintf("  sudo install -m 0644 %s /etc/systemd/system/\n"+
		"  sudo systemctl enable --now %s.service", cli.ShellQuote(path), name)
	return path, steps, seal.WriteFile(path, m.unit(program, environmentFile, os.Getuid(),
		slices.Concat(certificates[certFile], certificates[certDir])...))
}

// unit returns the text of the unit. `reads` lists further paths that the service must see.
func (m *member) unit(program, environmentFile string, uid int, reads ...string) []byte {
	trainer := m.config.Trainer
	folders := []string{m.dir, m.config.Dir, trainer.Dir, trainer.Files}
	used := slices.Concat([]string{program, trainer.Socket}, trainer.Command, reads)
	for _, own := range trainer.Models {
		folders = append(folders, own.Dir)
		used = append(append(used, own.Socket), own.Command...)
	}
	privateTmp := !slices.ContainsFunc(append(used, folders...), isTemporary)
	if !privateTmp {
		folders = append(folders, "/tmp", "/var/tmp")
	}
	// Trainers store pretrained weights and compiled kernels in the user's cache directory. The
	// service has no XDG_CACHE_HOME, so that directory is ~/.cache.
	home, err := os.UserHomeDir()
	if err == nil {
		folders = append(folders, filepath.Join(home, ".cache"))
	}
	capabilities := ""
	// After `sudo choir join`, the service runs as root, but its files may be in another user's
	// home directory. Keep the Linux capability that lets root access these files
	// (CAP_DAC_OVERRIDE).
	if uid == 0 {
		capabilities = "CAP_DAC_OVERRIDE CAP_NET_BIND_SERVICE"
	}
	return fmt.Appendf(nil, unitTemplate, m.Name, uid, quoteUnitArg(program),
		quoteUnitArg(m.configPath()),
		environmentFile, quoteUnitPaths(folders), privateTmp, capabilities)
}

// isTemporary reports whether a path is under /tmp or /var/tmp. The systemd option PrivateTmp would
// hide such a path from the service.
func isTemporary(path string) bool {
	resolved, _ := filepath.EvalSymlinks(path) // empty if the path does not exist
	return slices.ContainsFunc([]string{path + "/", resolved + "/"}, func(p string) bool {
		return strings.HasPrefix(p, "/tmp/") || strings.HasPrefix(p, "/var/tmp/")
	})
}

// These environment variables name trusted certificates, such as that of a proxy that ends TLS.
const (
	certFile = "SSL_CERT_FILE"
	certDir  = "SSL_CERT_DIR" // a list of directories
)

// certificatePaths returns the paths in certFile and certDir, by variable. They are absolute,
// because the service has another working directory.
func certificatePaths() (map[string][]string, error) {
	paths := map[string][]string{}
	for name, list := range map[string][]string{certFile: {os.Getenv(certFile)},
		certDir: filepath.SplitList(os.Getenv(certDir))} {
		for _, path := range list {
			if path == "" {
				continue
			}
			absolute, err := filepath.Abs(path)
			if err != nil {
				return nil, fmt.Errorf("resolve %s: %w", name, err)
			}
			paths[name] = append(paths[name], absolute)
		}
	}
	return paths, nil
}

// proxyVariables returns this process's proxy environment variables and the result of
// certificatePaths in systemd's EnvironmentFile format.
func proxyVariables(certificates map[string][]string) (lines string) {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")
	add := func(name, value string) {
		if value != "" {
			lines += fmt.Sprintf("%s=\"%s\"\n", name, escape.Replace(value))
		}
	}
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy",
		"NO_PROXY", "no_proxy"} {
		add(name, os.Getenv(name))
	}
	for _, name := range []string{certFile, certDir} {
		add(name, strings.Join(certificates[name], ":"))
	}
	return lines
}

// quoteUnitArg quotes a command-line argument for a systemd unit.
func quoteUnitArg(text string) string {
	return strings.NewReplacer("%", "%%", "$", "$$").Replace(strconv.Quote(text))
}

// quoteUnitPaths quotes a list of paths for a systemd unit, and marks each path as optional.
// systemd cannot represent control characters in such a list. If a directory's name contains one,
// the parent directory is listed instead.
func quoteUnitPaths(paths []string) string {
	escape := strings.NewReplacer("%", "%%", `\`, `\\`, `"`, `\"`)
	var words []string
	for _, path := range paths {
		for strings.ContainsFunc(path, unicode.IsControl) {
			path = filepath.Dir(path)
		}
		if path != "" {
			words = append(words, `"-`+escape.Replace(path)+`"`)
		}
	}
	slices.Sort(words)
	return strings.Join(slices.Compact(words), " ")
}
