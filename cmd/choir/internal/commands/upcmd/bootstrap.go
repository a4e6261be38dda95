package upcmd

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/coordinator"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// passphraseFile has the root key's passphrase. It is random, so that choir up need not ask for
// one, and needs little stretching.
const (
	passphraseFile       = "root.passphrase"
	passphraseWorkFactor = 10
)

const coordinatorConfigTemplate = `# The coordinator. choir up runs it, or choir coordinator --config.
# docs/reference/configuration.md explains all keys.
name: c1
cluster: %q
dir: coordinator
address: %q
`

// writeCoordinatorConfig writes the configuration unless it is there.
func (d *deployment) writeCoordinatorConfig() error {
	if cli.Exists(d.folder.CoordinatorConfig()) {
		return nil
	}
	dir, err := filepath.Abs(d.dir())
	if err != nil {
		return err
	}
	cluster := clusterName(filepath.Base(dir))
	address, err := freeAddress()
	if known, lost := client.Open(d.folder.Context()); lost == nil {
		cluster = known.Cluster
		if len(known.Addresses) == 1 {
			address = known.Addresses[0]
		}
	}
	if err != nil {
		return err
	}
	return seal.WriteFile(d.folder.CoordinatorConfig(),
		fmt.Appendf(nil, coordinatorConfigTemplate, cluster, address))
}

// clusterName makes a federation's name, which is like a host's, of a folder's.
func clusterName(folder string) string {
	const limit = 40
	name := strings.Join(regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(folder), -1),
		"-")
	return cmp.Or(strings.TrimRight(name[:min(len(name), limit)], "-"), "chain")
}

// bootstrap makes the root key, the operator's context and the coordinator's directory, as far as
// they are missing.
func (d *deployment) bootstrap(cfg coordinator.Config, deps coordinator.Deps) error {
	if coordinator.Furnished(cfg.Dir) {
		return nil
	}
	if enrolled, _ := fs.Glob(os.DirFS(d.dir()), "nodes/*/identity"); len(enrolled) > 0 {
		return usererr.WithHint(fmt.Errorf("the coordinator's directory %s is lost", cfg.Dir),
			"put it back, or see docs/how-to/backup.md; to start anew, copy shops.yaml, schema.yaml "+
				"and job.yaml into a new folder beside this one")
	}
	if !cli.Exists(d.folder.RootKey()) && !cli.Exists(d.contextFile()) {
		if err := d.makeRoot(cfg.Cluster); err != nil {
			return err
		}
	}
	root, err := d.readRoot()
	if err != nil {
		return err
	}
	if !cli.Exists(d.contextFile()) {
		err := client.CreateContext(d.folder.Context(), "", cfg.Cluster, cfg.Address, root,
			clock.Now())
		if err != nil {
			return err
		}
	}
	if len(d.state.Shops) > 0 { // they were the nodes of an earlier federation
		clear(d.state.Shops)
		if err := d.saveState(); err != nil {
			return err
		}
	}
	if err := coordinator.Found(cfg, deps, root); err != nil {
		return err
	}
	d.printf("federation %s is founded", cfg.Cluster)
	return nil
}

func (d *deployment) contextFile() string {
	return filepath.Join(d.folder.Context(), "context.yaml")
}

func (d *deployment) makeRoot(cluster string) error {
	root, err := seal.NewRoot(cluster, clock.Now(), rand.Reader)
	if err != nil {
		return err
	}
	pass := rand.Text()
	if err := seal.WriteFile(d.folder.Path(passphraseFile), []byte(pass+"\n")); err != nil {
		return err
	}
	return seal.WriteRootKey(d.folder.RootKey(), root, pass, passphraseWorkFactor)
}

func (d *deployment) rootFlags() *client.RootFlags {
	return &client.RootFlags{RootKey: d.folder.RootKey(), Passphrase: d.folder.Path(passphraseFile)}
}

func (d *deployment) readRoot() (*seal.Root, error) { return d.rootFlags().ReadKey(d.t) }
