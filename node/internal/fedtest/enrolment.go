package fedtest

import (
	"bytes"
	"context"
	"time"

	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// registrar is a mock enrolment service. It certifies any key that comes with a valid token, and
// certifies the same key again if the request is repeated.
type registrar struct {
	p    *Federation
	Keys map[string][]byte // public keys, keyed by token id
	// Lose is the number of responses to drop. The enrolment still binds the node's key to its
	// token, as if the response were lost in transit.
	Lose int
	Busy int // number of calls to reject as overloaded
}

func (r *registrar) Enrol(
	_ context.Context, req *choirv1.EnrolRequest,
) (*choirv1.EnrolReply, error) {
	if !seal.VerifyEnrolment(req.PublicKey, req.TokenId, req.Name, req.Proof) {
		return nil, status.Error(codes.PermissionDenied, "no proof")
	}
	if held, ok := r.Keys[req.TokenId]; ok && !bytes.Equal(held, req.PublicKey) {
		return nil, status.Error(codes.PermissionDenied, "the token was used with another key")
	}
	r.Keys[req.TokenId] = req.PublicKey
	if r.Busy--; r.Busy >= 0 {
		return nil, status.Error(codes.ResourceExhausted,
			"address 10.0.0.1 has reached the limit of 16 concurrent calls")
	}
	if r.Lose--; r.Lose >= 0 {
		return nil, status.Error(codes.Unavailable, "the power failed")
	}
	chain, err := r.p.Issuer("c1").CertifyNode(req.Name, req.PublicKey, time.Now(), time.Hour)
	return &choirv1.EnrolReply{Chain: chain, Root: r.p.Root.Certificate().Raw}, err
}

func (p *Federation) Registrar(name string) *registrar { return p.LosingRegistrar(name, 0) }

// LosingRegistrar starts a mock enrolment service that drops its first responses. The `lose`
// argument is the number to drop. Setting the Lose field of a running service instead would be a
// data race if a node were already calling the service.
func (p *Federation) LosingRegistrar(name string, lose int) *registrar {
	r := &registrar{p: p, Keys: map[string][]byte{}, Lose: lose}
	p.Coordinator(name, &Service{OnEnrol: r.Enrol})
	return r
}

// Renewer returns a handler that checks the name, key, signature and time of a renewal request, as
// a coordinator does.
func (p *Federation) Renewer(
	key []byte, life time.Duration,
) func(*choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
	issuer := p.Issuer("c1")
	return func(r *choirv1.RenewRequest) (*choirv1.EnrolReply, error) {
		if !seal.VerifyRenewal(key, "test", r.Name, r.TimeMs, r.Signature) {
			return nil, status.Error(codes.PermissionDenied, "renew: not signed by the enrolled key")
		}
		if off := time.Since(time.UnixMilli(r.TimeMs)); off.Abs() > time.Hour {
			return nil, status.Errorf(codes.InvalidArgument, "renew: the node's clock is %v off", off)
		}
		chain, err := issuer.CertifyNode(r.Name, key, time.Now(), life)
		return &choirv1.EnrolReply{Chain: chain, Root: p.Root.Certificate().Raw}, err
	}
}
