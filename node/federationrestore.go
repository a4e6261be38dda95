package node

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/rpc"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// If a federation loses all coordinators, a new one restores it from a backup. No roster that the
// old coordinators signed has the new one, so the root signs it instead.

// findRestored asks unlisted coordinators for the root's record of a restore. Those of protocol 2
// have no chain of rosters.
func (n *Node) findRestored(ctx context.Context, addresses []string) {
	ask := func(ctx context.Context, address string) restoration {
		answer, _ := n.client.restorationAt(ctx, address, 0) // it then has no record
		return answer
	}
	for answer := range inquireAll(ctx, addresses, ask) {
		if len(answer.record) == 0 {
			continue
		}
		err := n.id.roster.restore(answer, n.id, n.deps.Now())
		if later, ok := errors.AsType[*laterRestore](err); ok {
			// tells the coordinator, and so the operator
			_, _ = n.client.restorationAt(ctx, answer.address, later.followed)
		}
		if err != nil {
			n.warnOnce("restored federation refused", err)
		}
	}
}

// restoration is a coordinator's answer about the last restore.
type restoration struct {
	address string
	by      ed25519.PublicKey // public key of the coordinator
	record  []byte
}

// laterRestore refuses a restore whose number this node already knows from another coordinator.
type laterRestore struct{ restored, followed uint64 }

func (e *laterRestore) Error() string {
	return fmt.Sprintf("a coordinator restored the federation as restore %d, but this node follows restore %d by another coordinator; if the former is newer, repeat it with --number %d",
		e.restored, e.followed, e.followed+1)
}

// restore trusts the coordinator of a restore instead of the present roster, if the present root
// signed the restore and it is newer than the roster.
func (b *rosterBook) restore(answer restoration, id *identity, now time.Time) error {
	r, err := audit.Decode(answer.record)
	if err != nil {
		return err
	}
	restored, ok := r.(*audit.Restored)
	if !ok {
		return fmt.Errorf("the answer is another record: %v", r.Kind())
	}
	if err := restored.Verify(id.trusted()); err != nil {
		return clockError(err, now)
	}
	next := restored.Roster()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current == nil {
		return nil
	}
	if next.Version <= b.current.Version {
		key, err := audit.Issued(restored.Coordinator.Chain, nil)
		if err == nil && answer.by.Equal(ed25519.PublicKey(key.Key)) &&
			!b.current.Lists(restored.Coordinator.Name, key.Key) {
			err = &laterRestore{restored.Number, audit.RestoreBefore(b.current.Version)}
		}
		return err
	}
	return b.keep(next)
}

// restorationAt asks one coordinator without presenting a certificate, because it is not trusted
// yet.
func (c *client) restorationAt(
	ctx context.Context, address string, later uint64,
) (restoration, error) {
	answer := restoration{address: address}
	config := seal.ClientTLS(nil, c.id.trusted(), c.now, "h2", nil)
	verify := config.VerifyConnection
	config.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := verify(cs); err != nil {
			return err
		}
		answer.by, _ = cs.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
		if c.id.roots != nil {
			c.id.roots.learn(cs.PeerCertificates, c.now()) // the present root signs the record
		}
		return nil
	}
	conn, err := rpc.Dial(address, c.dial, config)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, c.patience(inquiryTimeout))
	defer cancel()
	reply, err := choirv1.NewRestorationsClient(conn).Restoration(ctx,
		&choirv1.RestorationRequest{Later: later})
	if err != nil {
		return answer, errors.Join(err, ctx.Err())
	}
	answer.record = reply.Record
	return answer, nil
}
