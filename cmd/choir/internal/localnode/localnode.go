// Package localnode gives commands access to the node on this machine. [Flag] finds and reads the
// node's configuration. Commands get a node.Controller, which reaches a running node through its
// control socket, and runs a stopped node's handlers in this process.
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

// ContextFile is the node.yaml file in a context directory. It holds the path of the configuration
// of this machine's node.
type ContextFile struct {
	Config string `yaml:"config"`
}

// RememberConfig saves the path of a node's configuration in the context, unless the context
// already has one.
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
		fmt.Appendf(nil, "# Path of the configuration of this machine's node. Written by choir node "+
			"--join-file.\nconfig: %q\n", config))
}

// Flag holds the flags --config and --node, which select a node on this machine.
type Flag struct {
	client.ContextFlag
	Config string `help:"The node's configuration file. Default: the one saved in the context." placeholder:"FILE" env:"CHOIR_NODE"`
	Node   string `help:"In a choir up directory: the shop whose node to use. Commands that only read default to the first shop." placeholder:"NAME"`

	// defaulted is true if there are several shops and no flag selected one, so ChooseFirst picked
	// the first shop.
	defaulted bool

	allowMoved bool // see AllowMoved
}

// ReadConfig reads the node's configuration. It fails if a move has stopped the node.
func (n Flag) ReadConfig() (File, error) {
	file, err := n.findConfig()
	if err != nil {
		return file, err
	}
	return file, n.checkNotMoved(file)
}

func (n Flag) findConfig() (File, error) {
	switch shop, err := n.shopConfig(); {
	case err != nil:
		return File{}, err
	case shop != "":
		f, err := ReadConfig(shop)
		if errors.Is(err, os.ErrNotExist) {
			return f, usererr.WithHint(err, "run choir up to create a node for each shop in shops.yaml")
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
		return f, usererr.WithHint(err, path+" names this file as the node's configuration; use "+
			"--config to select another file")
	}
	return f, err
}
