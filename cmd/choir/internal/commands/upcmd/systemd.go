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

// unitTemplate runs a node as the user who joined, so that this user's commands go on reaching it.
//
// It has the restrictions of deploy/systemd/choir-node.service, except those that need a user of
// its own (RemoveIPC, PrivateUsers, a hidden home), and those that break a trainer, which is a
// child of the node here: MemoryDenyWriteExecute forbids just-in-time compilers, and PrivateDevices
// and ProtectClock hide GPUs. PyTorch lists network interfaces through AF_NETLINK.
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
# HTTPS_PROXY and the like. Only root may read that file; anyone may read this one.
EnvironmentFile=%s
Restart=always
RestartSec=5
CPUWeight=50
IOWeight=50
LimitCORE=0
UMask=0077

# The node and its trainer can write only here. Add other folders with systemctl edit.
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

// writeUnit writes a unit for systemd, if this system may have that, and returns the steps that
// make the node a service.
func (m *member) writeUnit() (path, steps string, err error) {
	program, err := os.Executable()
	if err != nil {
		return "", "", err
	}
	if runtime.GOOS != "linux" {
		return "", fmt.Sprintf("let the system run this when it starts:\n  %s node --config %s",
			cli.ShellQuote(program), cli.ShellQuote(m.configPath())), nil
	}
	// systemd reads the environment file as root, so it gets a copy that the node cannot replace.
	name, steps := "choir-node-"+m.Name, "run:\n"
	installed := "/etc/choir/" + name + ".env"
	environmentFile := "-" + installed // optional
	if variables := proxyVariables(); variables != "" {
		own := filepath.Join(m.config.Dir, "proxy.env") // beside the keys, and so kept out of git
		if err := seal.WriteFile(own, []byte(variables)); err != nil {
			return "", "", err
		}
		steps += fmt.Sprintf("  sudo install -D -m 0600 %s %s\n", cli.ShellQuote(own), installed)
		environmentFile = installed
	}
	path = filepath.Join(m.dir, name+".service")
	steps += fmt.Sprintf("  sudo install -m 0644 %s /etc/systemd/system/\n"+
		"  sudo systemctl enable --now %s.service", cli.ShellQuote(path), name)
	return path, steps, seal.WriteFile(path, m.unit(program, environmentFile, os.Getuid()))
}

func (m *member) unit(program, environmentFile string, uid int) []byte {
	trainer := m.config.Trainer
	folders := []string{m.dir, m.config.Dir, trainer.Dir, trainer.Files}
	used := append([]string{program, trainer.Socket}, trainer.Command...)
	for _, own := range trainer.Models {
		folders = append(folders, own.Dir)
		used = append(append(used, own.Socket), own.Command...)
	}
	privateTmp := !slices.ContainsFunc(append(used, folders...), isTemporary)
	if !privateTmp {
		folders = append(folders, "/tmp", "/var/tmp")
	}
	// Trainers keep pretrained weights and compiled kernels in the cache. The service has no
	// XDG_CACHE_HOME.
	home, err := os.UserHomeDir()
	if err == nil {
		folders = append(folders, filepath.Join(home, ".cache"))
	}
	capabilities := ""
	if uid == 0 { // after sudo choir join, the folder may lie in another user's home
		capabilities = "CAP_DAC_OVERRIDE CAP_NET_BIND_SERVICE"
	}
	return fmt.Appendf(nil, unitTemplate, m.Name, uid, quoteUnitArg(program),
		quoteUnitArg(m.configPath()),
		environmentFile, quoteUnitPaths(folders), privateTmp, capabilities)
}

// isTemporary reports whether PrivateTmp would hide a path.
func isTemporary(path string) bool {
	resolved, _ := filepath.EvalSymlinks(path) // empty if it does not exist
	return slices.ContainsFunc([]string{path + "/", resolved + "/"}, func(p string) bool {
		return strings.HasPrefix(p, "/tmp/") || strings.HasPrefix(p, "/var/tmp/")
	})
}

// proxyVariables returns the proxy settings of this process, as the lines of an EnvironmentFile.
func proxyVariables() (lines string) {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy",
		"NO_PROXY", "no_proxy"} {
		if value := os.Getenv(name); value != "" {
			lines += fmt.Sprintf("%s=\"%s\"\n", name, escape.Replace(value))
		}
	}
	return lines
}

// quoteUnitArg quotes a word of a command line in a unit.
func quoteUnitArg(text string) string {
	return strings.NewReplacer("%", "%%", "$", "$$").Replace(strconv.Quote(text))
}

// quoteUnitPaths quotes a list of paths in a unit, each as one that may be missing. Such a list has
// no escape for control characters, so a folder with one in its name is replaced by its parent.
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
