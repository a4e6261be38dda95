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

// rotateRootCommand implements `choir cluster rotate-root`.
type rotateRootCommand struct {
	client.ContextFlag
	client.RootFlags
	cli.OutputFlag
	New           string `name:"new-root-key" help:"File to write the new root key to. If an interrupted rotation already wrote this file, it is reused." required:"" placeholder:"FILE" type:"path"`
	NewPassphrase string `name:"new-passphrase-file" help:"Like --passphrase-file, for the new root key. Default: the same file." placeholder:"FILE"`
	Retire        bool   `name:"retire-old" help:"Invalidate unused tokens, and all user and node certificates that were issued under the old root key. Use this if the old key was stolen."`
	Yes           bool   `help:"Do not ask for confirmation."`
}

// Help returns the detailed text for --help.
func (rotateRootCommand) Help() string {
	return `Creates a new root key, signs it with the old one, reissues every coordinator's certificates with
it, and makes it the federation's root. Coordinators, nodes and users pick up the new root
automatically. Certificates issued under the old root stay valid until they expire. Every
coordinator must have responded at least once since it was added; coordinators that are down now
catch up later. If the command is interrupted, run it again with the same flags.

With --retire-old, certificates issued under the old root become invalid immediately. Nodes get new
certificates automatically. Users need new credentials; this command reissues yours.

Example: choir cluster rotate-root --root-key root.key --new-root-key root-2.key`
}

// Run rotates the root key.
func (c *rotateRootCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if c.New == c.RootKey {
		return usererr.Usage("--new-root-key names the current root key file",
			"choose a file that does not exist yet")
	}
	f, err := c.ContextFlag.Open(t)
	if err != nil {
		return err
	}
	if err := cli.Confirm(t, c.Yes, "rotate the root key of federation "+f.Cluster+"?"); err != nil {
		return err
	}
	next, err := c.openNewRoot(t, f)
	if err != nil {
		return err
	}
	list, err := f.Certificates(ctx)
	switch done := bytes.Equal(f.RootCertificate.Raw, next.Certificate().Raw); {
	case done:
		// The new root key is already in use, so the rotation is already done. Ignore any error
		// from f.Certificates: the user's certificate was issued by the old root key, so the
		// coordinators may now reject it.
		fmt.Fprintf(t.Err, "%s is already the federation's root key\n", c.New)
	case err != nil:
		return err
	case f.IsEarlierRoot(next.Certificate()):
		return usererr.WithHint(fmt.Errorf("%s is a previous root key of the federation and cannot "+
			"be reused", c.New),
			"pass --new-root-key a file that does not exist yet")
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
		"the rotation is complete\n  root key     %s (keep it off this machine, and destroy "+
			"all copies of the old key)\n  fingerprint  %s", c.New, next.Fingerprint())
}

// rotateRoot replaces the federation's root key with the new key, `next`.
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
		// The rotation may have succeeded despite the error. Connect again, because the TLS
		// handshake updates f.RootCertificate if the root has changed.
		_, _ = f.Certificates(ctx)
	}
	if bytes.Equal(f.RootCertificate.Raw, req.Root) {
		// A coordinator presented the new root certificate in a TLS handshake, so the rotation
		// succeeded.
		return nil
	}
	if err != nil {
		return usererr.WithHint(client.Explain(err),
			"run the same command again to resume the "+
				"rotation with "+c.New+", or to confirm that it has finished")
	}
	roots, err := f.Roots.Succeed(req.Cross, req.Root, now)
	if err != nil {
		return err
	}
	return f.SaveRoots(roots)
}

// openNewRoot opens the new root key file, or creates it if it does not exist.
func (c *rotateRootCommand) openNewRoot(t *cli.Terminal, f *client.Federation) (*seal.Root, error) {
	flags := client.RootFlags{RootKey: c.New, Passphrase: c.NewPassphrase}
	if flags.Passphrase == "" && c.Passphrase != "" && c.Passphrase != "-" {
		flags.Passphrase = c.PassphraseFile()
	}
	if _, err := os.Lstat(c.New); err == nil {
		root, err := flags.ReadKey(t)
		if err == nil && root.Certificate().Subject.CommonName != f.Cluster {
			err = fmt.Errorf("%s is the root key of another federation (%s)", c.New,
				root.Certificate().Subject.CommonName)
		}
		if err != nil {
			return nil, usererr.WithHint(err, "pass --new-root-key a file that does not exist yet")
		}
		return root, nil
	} else if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if _, err := cli.ReadSecret("root key", c.RootKey); err != nil {
		// The rotation needs the current root key. If that key is unreadable, fail now instead of
		// creating a new key that could not be used.
		return nil, err
	}
	pass, err := flags.ReadPassphrase(t, true)
	if err != nil {
		return nil, err
	}
	root, err := seal.NewRoot(f.Cluster, clock.Now(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if err := seal.WriteRootKey(c.New, root, pass, t.ScryptWork); err != nil {
		return nil, err
	}
	// Commands look a saved passphrase up by its key, so the new key needs its own copy.
	if saved, _ := client.SavedPassphrasePath(c.RootKey); saved != "" && flags.Passphrase == saved {
		_, err = client.SavePassphrase(c.New, pass)
	}
	return root, err
}
