package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The intervals at which an applicant repeats its join request.
const (
	joinRetry             = 2 * time.Second
	joinRetryAfterContact = 100 * time.Millisecond
)

// Join requests admission to an existing federation with a token for the coordinator role, and
// waits until an operator approves. Meanwhile it listens, so that the coordinators can check its
// address. It stores the generated keys, so the call can be repeated after an interruption, also
// with a corrected address. It returns immediately if the directory already belongs to a
// coordinator. cfg must set Name, Dir and Address; deps must set Log, Dial, Now and Rand. Join
// closes deps.Listener.
func Join(ctx context.Context, cfg Config, deps Deps, token *seal.Token) error {
	if deps.Listener != nil {
		defer deps.Listener.Close()
	}
	if err := cfg.checkSelf(); err != nil {
		return err
	}
	if Furnished(cfg.Dir) {
		return nil // This coordinator has already joined. Its identity is validated later, by New.
	}
	if token.Role != seal.RoleCoordinator {
		return usererr.WithKind(fmt.Errorf("join: the token is for a %s, not a coordinator; ask an "+
			"operator to run choir token create --role coordinator", token.Role), seal.ErrUnfitToken)
	}
	box, unlock, err := openUnusedDir(cfg, deps)
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	defer unlock()
	keys, err := openJoinKeys(filepath.Join(cfg.Dir, joiningFile), box, deps)
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	if deps.Listener == nil {
		if deps.Listener, err = net.Listen("tcp", cmp.Or(cfg.Listen, cfg.Address)); err != nil {
			return fmt.Errorf("join: %w", err)
		}
		defer deps.Listener.Close()
	}
	reply, err := awaitApproval(ctx, cfg, deps, token, keys)
	if err != nil {
		return err
	}
	id := identity{
		Cluster: reply.Cluster, Name: cfg.Name, Address: cfg.Address, Root: reply.Root, Key: keys.Key,
		Chain:     reply.Chain,
		IssuerKey: keys.Issuer, IssuerCert: reply.Issuer,
	}
	for _, v := range reply.Coordinators {
		id.Voters = append(id.Voters, cluster.Voter{Name: v.Name, Address: v.Address, Chain: v.Chain})
	}
	if cfg.Cluster != "" && cfg.Cluster != id.Cluster {
		return usererr.WithKind(fmt.Errorf("join: the token is for federation %s, but the "+
			"configuration specifies %s",
			id.Cluster, cfg.Cluster), seal.ErrUnfitToken)
	}
	if _, err := id.check(deps.Now()); err != nil {
		return fmt.Errorf("join: %w", err)
	}
	if err := id.save(cfg.Dir, box); err != nil {
		return err
	}
	return os.Remove(filepath.Join(cfg.Dir, joiningFile))
}

// awaitApproval sends the join request to the token's addresses in turn until the request is
// approved or rejected. It answers the coordinators' probes on deps.Listener.
func awaitApproval(
	ctx context.Context, cfg Config, deps Deps, token *seal.Token, keys *joinKeys,
) (*choirv1.JoinReply, error) {
	applicant, err := cluster.ListenAsApplicant(deps.Listener, keys.key())
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	defer applicant.Close()
	req := &choirv1.JoinRequest{
		TokenId: token.ID, TokenSecret: token.Secret, Name: cfg.Name, Address: cfg.Address,
		PublicKey: keys.public(), IssuerKey: keys.issuer(), Protocol: protocol.Current,
	}
	req.Proof = seal.ProveJoin(keys.key(), req.TokenId, req.Name, req.Address, keys.issuer())
	lastReported := ""
	for i := 0; ; i++ {
		address := token.Addresses[i%len(token.Addresses)]
		reply, err := postJoin(ctx, deps, token, address, req)
		switch code := status.Code(err); {
		case err == nil && reply.Approved:
			return reply, nil
		case err == nil && lastReported != "posted":
			lastReported = "posted"
			deps.Log.Info("sent the join request; waiting for an operator's approval",
				"fingerprint", fmt.Sprintf("%x", sha256.Sum256(req.PublicKey)), "cure",
				"choir cluster approve "+cfg.Name)
		case code == codes.PermissionDenied || code == codes.InvalidArgument ||
			code == codes.AlreadyExists:
			return nil, fmt.Errorf("join: %w", rpc.RemoteError(err))
		case err != nil && ctx.Err() == nil && lastReported != err.Error():
			lastReported = err.Error()
			deps.Log.Warn("cannot send the join request; retrying", "address", address, "error", err)
		}
		select {
		case <-applicant.Contacted:
			// Coordinators connect just before and after an approval, so ask again soon.
			pause.For(ctx, joinRetryAfterContact)
		case <-time.After(joinRetry):
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("join: the request has not been approved yet; run the same command to "+
				"try again: %w", ctx.Err())
		}
	}
}

// postJoin sends the join request to one coordinator. If the request is approved, the reply
// contains the federation's root certificate. That certificate must be the one that the token
// names, or a newer one that has verifiably replaced it.
func postJoin(
	ctx context.Context, deps Deps, token *seal.Token, address string, req *choirv1.JoinRequest,
) (*choirv1.JoinReply, error) {
	dial := deps.Dial
	if dial == nil {
		dial = dialer.Direct
	}
	var present atomic.Pointer[x509.Certificate]
	conn, err := rpc.Dial(address, dial, seal.PinnedTLS(token.Root, deps.Now, cluster.ProtoGRPC,
		func(l seal.Lineage) { present.Store(l.Present()) }), rpc.ClientOptions()...)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout)
	defer cancel()
	reply, err := choirv1.NewEnrolmentClient(conn).Join(ctx, req)
	if err == nil && reply.Approved && !bytes.Equal(reply.Root, present.Load().Raw) {
		return nil, fmt.Errorf("the root certificate in the response does not match the coordinator's "+
			"certificates: %w",
			seal.ErrForeign)
	}
	return reply, err
}

// joinKeys holds the Ed25519 seeds of a new coordinator's two keys. Key identifies the coordinator,
// and Issuer signs the certificates that it issues to nodes.
type joinKeys struct{ Key, Issuer []byte }

func newJoinKeys(deps Deps) (*joinKeys, error) {
	key, err := seal.NewKey(deps.Rand)
	if err != nil {
		return nil, err
	}
	issuer, err := seal.NewKey(deps.Rand)
	if err != nil {
		return nil, err
	}
	return &joinKeys{key.Seed(), issuer.Seed()}, nil
}

func (k *joinKeys) key() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(k.Key) }

func (k *joinKeys) public() ed25519.PublicKey { return k.key().Public().(ed25519.PublicKey) }

func (k *joinKeys) issuer() ed25519.PublicKey {
	return ed25519.NewKeyFromSeed(k.Issuer).Public().(ed25519.PublicKey)
}

// openJoinKeys loads the keys of an earlier join request. If there are none, it generates and
// stores new keys.
func openJoinKeys(path string, box *seal.Box, deps Deps) (*joinKeys, error) {
	k := &joinKeys{}
	if ok, err := readSealed(path, joiningFile, box, k); err != nil || ok {
		return k, err
	}
	k, err := newJoinKeys(deps)
	if err != nil {
		return nil, err
	}
	return k, writeSealed(path, joiningFile, box, k)
}
