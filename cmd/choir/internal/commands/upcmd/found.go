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
	passphraseFile = "root.passphrase"
	passphraseWork = 10
)

const coordinatorConfig = `# The coordinator. choir up runs it, or choir coordinator --config.
# docs/reference/configuration.md explains all keys.
name: c1
cluster: %q
dir: coordinator
address: %q
`

// writeCoordinatorConfig writes the configuration unless it is there.
func (ch *chain) writeCoordinatorConfig() error {
	if cli.Exists(ch.folder.CoordinatorConfig()) {
		return nil
	}
	dir, err := filepath.Abs(ch.dir())
	if err != nil {
		return err
	}
	cluster := clusterName(filepath.Base(dir))
	address, err := freeAddress()
	if known, lost := client.Open(ch.folder.Context()); lost == nil {
		cluster = known.Cluster
		if len(known.Addresses) == 1 {
			address = known.Addresses[0]
		}
	}
	if err != nil {
		return err
	}
	return seal.WriteFile(ch.folder.CoordinatorConfig(),
		fmt.Appendf(nil, coordinatorConfig, cluster, address))
}

// clusterName makes a federation's name, which is like a host's, of a folder's.
func clusterName(folder string) string {
	const most = 40
	name := strings.Join(regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(folder), -1),
		"-")
	return cmp.Or(strings.TrimRight(name[:min(len(name), most)], "-"), "chain")
}

// found makes the root key, the operator's context and the coordinator's directory, as far as they
// are missing.
func (ch *chain) found(cfg coordinator.Config, deps coordinator.Deps) error {
	if coordinator.Furnished(cfg.Dir) {
		return nil
	}
	if enrolled, _ := fs.Glob(os.DirFS(ch.dir()), "nodes/*/identity"); len(enrolled) > 0 {
		return usererr.WithHint(fmt.Errorf("the coordinator's directory %s is lost", cfg.Dir),
			"put it back, or see docs/how-to/backup.md; to start anew, copy shops.yaml, schema.yaml "+
				"and job.yaml into a new folder beside this one")
	}
	if !cli.Exists(ch.folder.RootKey()) && !cli.Exists(ch.contextFile()) {
		if err := ch.makeRoot(cfg.Cluster); err != nil {
			return err
		}
	}
	root, err := ch.readRoot()
	if err != nil {
		return err
	}
	if !cli.Exists(ch.contextFile()) {
		err := client.CreateContext(ch.folder.Context(), "", cfg.Cluster, cfg.Address, root,
			clock.Now())
		if err != nil {
			return err
		}
	}
	if len(ch.done.Shops) > 0 { // they were the nodes of an earlier federation
		clear(ch.done.Shops)
		if err := ch.saveProgress(); err != nil {
			return err
		}
	}
	if err := coordinator.Found(cfg, deps, root); err != nil {
		return err
	}
	ch.say("federation %s is founded", cfg.Cluster)
	return nil
}

func (ch *chain) contextFile() string { return filepath.Join(ch.folder.Context(), "context.yaml") }

func (ch *chain) makeRoot(cluster string) error {
	root, err := seal.NewRoot(cluster, clock.Now(), rand.Reader)
	if err != nil {
		return err
	}
	pass := rand.Text()
	if err := seal.WriteFile(ch.folder.Path(passphraseFile), []byte(pass+"\n")); err != nil {
		return err
	}
	return seal.WriteRootKey(ch.folder.RootKey(), root, pass, passphraseWork)
}

func (ch *chain) rootFlags() *client.RootFlags {
	return &client.RootFlags{RootKey: ch.folder.RootKey(), Passphrase: ch.folder.Path(passphraseFile)}
}

func (ch *chain) readRoot() (*seal.Root, error) { return ch.rootFlags().ReadKey(ch.t) }
