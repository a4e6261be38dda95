// Package localnode gives commands the node on this machine. It finds and reads the node's
// configuration. It reaches a running node through its control socket, and opens the directory of a
// stopped one, so that a command works the same in both cases.
package localnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/config/yamlfile"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// ContextFile is node.yaml in a context. It names the configuration of this machine's node.
type ContextFile struct {
	Config string `yaml:"config"`
}

// RememberConfig writes the path of a node's configuration into the context, unless the context
// names one already.
func RememberConfig(c client.ContextFlag, config string) error {
	dir, err := c.Dir()
	if err != nil || config == "" {
		return err
	}
	path := filepath.Join(dir, "node.yaml")
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	if err := osfile.MkdirAll(dir); err != nil {
		return fmt.Errorf("write context: %w", err)
	}
	return seal.WriteFile(path,
		fmt.Appendf(nil, "# Where this machine's node is configured. Written by choir node "+
			"--join-file.\nconfig: %q\n", config))
}

// Flag has the flags --config and --node, which find a node of this machine.
type Flag struct {
	client.ContextFlag
	Config string `help:"The node's configuration. Default: the one that the context names." placeholder:"FILE" env:"CHOIR_NODE"`
	Node   string `help:"In the folder of choir up: the shop whose node is meant. Default: the first." placeholder:"NAME"`

	defaulted bool // ChooseNode has set Node to the first of several shops
}

// ReadConfig reads the node's configuration.
func (n Flag) ReadConfig() (File, error) {
	switch shop, err := n.shopConfig(); {
	case err != nil:
		return File{}, err
	case shop != "":
		f, err := ReadConfig(shop)
		if errors.Is(err, os.ErrNotExist) {
			return f, usererr.WithHint(err, "choir up makes a node for each shop of shops.yaml")
		}
		return f, err
	case n.Config != "":
		return ReadConfig(n.Config)
	}
	dir, err := n.Dir()
	if err != nil {
		return File{}, err
	}
	var known ContextFile
	path := filepath.Join(dir, "node.yaml")
	if err := yamlfile.Read(path, &known); err != nil && !errors.Is(err, os.ErrNotExist) {
		return File{}, err
	}
	f, err := ReadConfig(known.Config)
	if err != nil && known.Config != "" {
		return f, usererr.WithHint(err, path+" names this file; use --config for another one")
	}
	return f, err
}
