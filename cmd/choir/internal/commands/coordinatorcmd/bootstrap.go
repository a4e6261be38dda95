package coordinatorcmd

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/coordinator"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// FoundFederation bootstraps a federation. It creates the root key, the first operator's context
// and the coordinator's directory. If it is interrupted, running the same command again completes
// the remaining steps.
func (c *runCommand) FoundFederation(
	t *cli.Terminal, cfg coordinator.Config, deps coordinator.Deps,
) error {
	if coordinator.Furnished(cfg.Dir) {
		return usererr.WithHint(fmt.Errorf("%s already holds the data of a coordinator",
			cfg.Dir), "start that coordinator without --bootstrap: choir coordinator --config "+c.Config)
	}
	if cfg.Cluster == "" {
		return usererr.WithHint(fmt.Errorf("%s: the cluster setting is missing", c.Config),
			"set the federation's name, for example cluster: shop")
	}
	dir, err := c.ContextFlag.Dir()
	if err != nil {
		return err
	}
	root, err := c.openOrCreateRoot(t, cfg, dir)
	if err != nil {
		return err
	}
	if cfg.Officers, err = c.certifyOfficers(t, root); err != nil {
		return err
	}
	if err := coordinator.Found(cfg, deps, root); err != nil {
		return err
	}
	fmt.Fprintf(t.Err, "created federation %s\n  root key     %s (keep it off this machine; it "+
		"signs coordinator and user certificates)\n  fingerprint  %s\n  context      %s\n",
		cfg.Cluster, c.RootKey, root.Fingerprint(), dir)
	return nil
}

// certifyOfficers issues certificates for the officers' requests and returns the fingerprints of
// their keys.
func (c *runCommand) certifyOfficers(
	t *cli.Terminal, root *seal.Root,
) (fingerprints [][]byte, err error) {
	for _, path := range c.Officers {
		name, key, err := client.ReadRequest(path)
		if err != nil {
			return nil, err
		}
		chain, err := root.Certify(seal.RoleOfficer, name, key, clock.Now(), client.PersonCertLifetime)
		if err != nil {
			return nil, err
		}
		out := client.CertificatePath(path)
		if err := client.WritePEM(out, "CERTIFICATE", chain...); err != nil {
			return nil, err
		}
		fingerprint := seal.KeyFingerprint(key)
		fmt.Fprintf(t.Err, "officer %s: certificate %s; fingerprint of the registered key: %x\n",
			name, out,
			fingerprint)
		fingerprints = append(fingerprints, fingerprint[:])
	}
	slices.SortFunc(fingerprints, bytes.Compare)
	return slices.CompactFunc(fingerprints, bytes.Equal), nil
}

// openOrCreateRoot creates the root key and the context, or opens the ones left by an interrupted
// bootstrap.
func (c *runCommand) openOrCreateRoot(
	t *cli.Terminal, cfg coordinator.Config, dir string,
) (*seal.Root, error) {
	_, noRoot := os.Lstat(c.RootKey)
	old, noContext := client.Open(dir)
	_, noFile := os.Lstat(filepath.Join(dir, "context.yaml"))
	switch {
	case noFile == nil && noContext != nil:
		return nil, noContext
	case noContext == nil &&
		(old.Cluster != cfg.Cluster || !slices.Equal(old.Addresses, []string{cfg.Address}) ||
			noRoot != nil):
		return nil, usererr.WithHint(fmt.Errorf("%s already contains the context of federation %s", dir,
			old.Cluster),
			"choose another directory with --context; to add a coordinator to that federation, use --join")
	case noContext == nil:
		return c.OpenRoot(t, old)
	case noRoot == nil:
		return nil, usererr.WithHint(fmt.Errorf("root key file %s already exists",
			c.RootKey),
			"choose another file with --root-key; to add a coordinator to the existing federation, "+
				"use --join")
	}
	pass, err := c.ReadPassphrase(t, true)
	if err != nil {
		return nil, err
	}
	at := clock.Now()
	root, err := seal.NewRoot(cfg.Cluster, at, rand.Reader)
	if err != nil {
		return nil, err
	}
	if err := seal.WriteRootKey(c.RootKey, root, pass, t.ScryptWork); err != nil {
		return nil, err
	}
	return root, client.CreateContext(dir, c.Operator, cfg.Cluster, cfg.Address, root, at)
}
