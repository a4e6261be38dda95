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
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// passphraseFile is the file that stores the root key's passphrase until the first invitation; see
// movePassphrase. To avoid prompting the user, `choir up` generates a random passphrase. Such a
// passphrase cannot be guessed, so a low scrypt work factor is sufficient.
const (
	passphraseFile       = "root.passphrase"
	passphraseWorkFactor = 10
)

const coordinatorConfigTemplate = `# Configuration of the coordinator, for choir up or choir coordinator --config.
# docs/reference/configuration.md explains all keys.
name: c1
cluster: %q
dir: coordinator
address: %s
`

// writeCoordinatorConfig writes the coordinator's configuration file if it does not exist.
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
	} else if cli.Exists(d.folder.RootKey()) {
		// The operator's context directory cannot be read, so take the federation's name from the
		// root key's certificate.
		if root, unreadable := d.readRoot(); unreadable == nil {
			cluster = root.Certificate().Subject.CommonName
		}
	}
	if err != nil {
		return err
	}
	return seal.WriteFile(d.folder.CoordinatorConfig(),
		fmt.Appendf(nil, coordinatorConfigTemplate, cluster, automaticValue(address)))
}

// clusterName turns a directory name into a federation name, which follows the rules for host
// names.
func clusterName(folder string) string {
	const limit = 40
	if text := strings.ReplaceAll(folder, "_", "-"); names.Resolve(text) != text {
		return names.ID(text)
	}
	name := strings.Join(regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(folder), -1),
		"-")
	return cmp.Or(strings.TrimRight(name[:min(len(name), limit)], "-"), "chain")
}

// bootstrap creates the root key, the operator's context and the coordinator's directory, skipping
// any that exist.
func (d *deployment) bootstrap(cfg coordinator.Config, deps coordinator.Deps) error {
	if coordinator.Furnished(cfg.Dir) {
		return nil
	}
	if enrolled, _ := fs.Glob(os.DirFS(d.dir()), "nodes/*/identity"); len(enrolled) > 0 {
		return usererr.WithHint(fmt.Errorf("the coordinator's data directory %s is missing", cfg.Dir),
			"put the directory back, or see docs/how-to/backup.md; to start from scratch, copy "+
				"shops.yaml, schema.yaml and job.yaml to a new directory next to this one")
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
	// Clear the list of shops in the state file (up.json). This federation is new, so any listed
	// shops belong to an earlier one.
	if len(d.state.Shops) > 0 {
		for _, r := range d.state.records() {
			clear(r.Shops)
		}
		d.state.Joined = false
		if err := d.saveState(); err != nil {
			return err
		}
	}
	if err := coordinator.Found(cfg, deps, root); err != nil {
		return err
	}
	d.printf("created federation %s", cfg.Cluster)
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
