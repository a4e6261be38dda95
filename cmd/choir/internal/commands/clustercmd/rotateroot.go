package clustercmd

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// rotateRootCommand is `choir cluster rotate-root`.
type rotateRootCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	New           string `name:"new-root-key" help:"The new root key file to write. If an interrupted rotation has written it, it is used." required:"" placeholder:"FILE" type:"path"`
	NewPassphrase string `name:"new-passphrase-file" help:"Like --passphrase-file, for the new root key. Default: the same file." placeholder:"FILE"`
	Retire        bool   `name:"retire-old" help:"Use this if the old root key was stolen: it invalidates its certificates for people and nodes, and unused tokens."`
	Yes           bool   `help:"Do not ask for confirmation."`
}

// Help is the text of --help.
func (rotateRootCommand) Help() string {
	return `Makes a new root key, certifies it with the old one, certifies all coordinators with it, and
replaces the old root. Coordinators, nodes and people learn the new root by themselves.
Certificates by the old root stay valid until they expire. Every coordinator must have answered at
least once since it was added; coordinators that are down now catch up later. After an
interruption, run the same command again.

With --retire-old, certificates by the old root stop being valid at once: people need new ones
(yours is made here), nodes get new ones by themselves.

Example: choir cluster rotate-root --root-key root.key --new-root-key root-2.key`
}

// Run rotates the root.
func (c *rotateRootCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.New == c.RootKey {
		return usererr.Usage("--new-root-key is the file of the current root key",
			"choose a file that does not exist yet")
	}
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes, "rotate the root of federation "+f.Cluster+"?"); err != nil {
		return err
	}
	next, err := c.openNewRoot(t, f)
	if err != nil {
		return err
	}
	list, err := f.Certificates(ctx)
	switch done := bytes.Equal(f.RootCertificate.Raw, next.Certificate().Raw); {
	case done:
		// even if err is not nil: the coordinators may refuse this certificate, which the old root made
		fmt.Fprintf(t.Err, "%s is already the federation's root\n", c.New)
	case err != nil:
		return err
	case f.IsEarlierRoot(next.Certificate()):
		return usererr.WithHint(fmt.Errorf("%s is an earlier root key of the federation", c.New),
			"choose a file that does not exist for --new-root-key")
	default:
		if err := c.rotateRoot(ctx, t, f, next, list); err != nil {
			return err
		}
	}
	if err := f.Recertify(t, next); err != nil {
		return err
	}
	return c.PrintResult(t, t.Err, map[string]any{"cluster": f.Cluster, "root": next.Fingerprint(),
		"root_key": c.New},
		"the new root of federation %s\n"+
			"  root key     %s (keep it off this machine, and destroy copies of the old one)\n"+
			"  fingerprint  %s", f.Cluster, c.New, next.Fingerprint())
}

// rotateRoot replaces the federation's root.
func (c *rotateRootCommand) rotateRoot(
	ctx context.Context, t *cli.Terminal, f *client.Federation, next *seal.Root,
	list *choirv1.ListCertificatesReply,
) error {
	old, err := c.OpenRoot(t, f)
	if err != nil {
		return err
	}
	now := clock.Now()
	was := sha256.Sum256(old.Certificate().Raw)
	req := &choirv1.RotateRootRequest{Old: was[:], Root: next.Certificate().Raw, Retire: c.Retire}
	if req.Cross, err = old.CertifySuccessor(next.Certificate(), now); err != nil {
		return err
	}
	for _, e := range list.Coordinators {
		renewed, err := certifyCoordinator(next, e, now)
		if err != nil {
			return err
		}
		req.Coordinators = append(req.Coordinators, renewed)
	}
	_, err = f.Operators().RotateRoot(ctx, req)
	if err != nil {
		_, _ = f.Certificates(ctx) // the handshake shows whether it worked despite the error
	}
	if bytes.Equal(f.RootCertificate.Raw, req.Root) {
		return nil // a handshake showed the new root, so it worked
	}
	if err != nil {
		return usererr.WithHint(client.Explain(err),
			"run the same command again to continue with "+c.New+", or to learn that it is done")
	}
	roots, err := f.Roots.Succeed(req.Cross, req.Root, now)
	if err != nil {
		return err
	}
	return f.SaveRoots(roots)
}

// openNewRoot opens or makes the new root key.
func (c *rotateRootCommand) openNewRoot(t *cli.Terminal, f *client.Federation) (*seal.Root, error) {
	flags := client.RootFlags{RootKey: c.New, Passphrase: c.NewPassphrase}
	if flags.Passphrase == "" && c.Passphrase != "-" {
		flags.Passphrase = c.Passphrase
	}
	if _, err := os.Lstat(c.New); err == nil {
		root, err := flags.ReadKey(t)
		if err == nil && root.Certificate().Subject.CommonName != f.Cluster {
			err = fmt.Errorf("%s is the root key of federation %s", c.New,
				root.Certificate().Subject.CommonName)
		}
		if err != nil {
			return nil, usererr.WithHint(err, "choose a file that does not exist for --new-root-key")
		}
		return root, nil
	} else if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if _, err := cli.ReadSecret("root key", c.RootKey); err != nil {
		return nil, err // before making a key in vain
	}
	pass, err := flags.ReadPassphrase(t, true)
	if err != nil {
		return nil, err
	}
	root, err := seal.NewRoot(f.Cluster, clock.Now(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return root, seal.WriteRootKey(c.New, root, pass, t.ScryptWork)
}
