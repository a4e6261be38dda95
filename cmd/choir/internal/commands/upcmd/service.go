package upcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/privacy/seal"
)

// unitText runs a node as the user who joined, so that this user's commands go on reaching it.
// deploy/systemd has a stricter unit, for a user of its own.
const unitText = `# Written by choir join.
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
Restart=always
RestartSec=5
CPUWeight=50
IOWeight=50
LimitCORE=0
UMask=0077
NoNewPrivileges=yes
ProtectSystem=full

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
			cli.ShellWord(program), cli.ShellWord(m.configPath())), nil
	}
	name := "choir-node-" + m.Name + ".service"
	path = filepath.Join(m.dir, name)
	text := fmt.Appendf(nil, unitText, m.Name, os.Getuid(), unitWord(program),
		unitWord(m.configPath()))
	return path, fmt.Sprintf("run:\n  sudo install -m 0644 %s /etc/systemd/system/\n"+
		"  sudo systemctl enable --now %s", cli.ShellWord(path), name), seal.WriteFile(path, text)
}

// unitWord quotes a word of a command line in a unit.
func unitWord(text string) string {
	return strings.NewReplacer("%", "%%", "$", "$$").Replace(strconv.Quote(text))
}
