package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Explain turns the error of a call into a message, with a hint if there is one.
func Explain(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	text := rpc.RemoteError(err)
	switch s.Code() {
	case codes.Unavailable:
		return unavailableHint(err, text)
	case codes.Unauthenticated:
		return usererr.WithHint(text,
			"the coordinators do not accept this credential; ask the person who has the root key for a "+
				"new one: choir credential create")
	case codes.PermissionDenied:
		return usererr.WithHint(text, "this command needs another role; choir credential list shows yours")
	case codes.Unimplemented:
		return usererr.WithHint(text,
			"the coordinator runs another version of choir; choir version shows yours")
	case codes.Canceled:
		return errors.New("interrupted")
	}
	return text // keeps its code and reason
}

// unavailableHint adds a hint to an error with code Unavailable.
func unavailableHint(err, text error) error {
	switch {
	case errors.Is(err, seal.ErrIntercepted):
		return usererr.WithHint(text, tlsPassthroughHint)
	case errors.Is(err, seal.ErrForeign):
		return usererr.WithHint(text,
			"the addresses in context.yaml belong to another federation; use the context of that federation")
	case errors.Is(err, rpc.ErrClosed):
		return usererr.WithHint(fmt.Errorf("a coordinator closed the connection: %w", text),
			"the credential may be revoked or expired; choir credential list shows its state; "+
				"after a rotation of the root, get a new one: choir credential create")
	case isServerError(err):
		return usererr.WithHint(fmt.Errorf("the coordinators cannot do that now: %w", text),
			"a majority of them must run and reach each other; choir cluster status shows their state")
	case closedDuringHandshake(text):
		return usererr.WithHint(fmt.Errorf("the connection ended during the TLS handshake: %w", text),
			"check that the coordinators run; "+tlsPassthroughHint)
	}
	return usererr.WithHint(fmt.Errorf("no coordinator answers: %w", text),
		"check that a majority of them runs, and the addresses in context.yaml; in the folder of "+
			"choir up, start that")
}

// tlsPassthroughHint is the cure for a load balancer that changes the stream.
const tlsPassthroughHint = "a load balancer or proxy must pass TLS through unchanged: " +
	"TCP mode, without the PROXY protocol"

// closedDuringHandshake reports whether a server accepted the connection and closed it without
// showing a certificate. gRPC keeps only the text of such an error.
func closedDuringHandshake(err error) bool {
	return strings.Contains(err.Error(), "EOF") || strings.Contains(err.Error(), "connection reset")
}

// isServerError reports whether the error comes from a coordinator and not from the network.
func isServerError(err error) bool {
	each := unavailableError{err}
	errors.As(err, &each)
	return slices.ContainsFunc(each,
		func(err error) bool { return !errors.As(err, new(*rpc.NoResponseError)) })
}

// unavailableError is the error of a call that no coordinator could answer, with an error for each
// address.
type unavailableError []error

func (u unavailableError) Error() string {
	var texts []string
	for _, err := range u {
		texts = append(texts, err.Error())
	}
	return strings.Join(texts, "; ")
}

// GRPCStatus has code Unavailable, as all of the errors have.
func (u unavailableError) GRPCStatus() *status.Status {
	return status.New(codes.Unavailable, u.Error())
}

func (u unavailableError) Unwrap() []error { return u }

// JobError adds a hint to a coordinator's error about a job.
func JobError(name string, err error) error {
	switch status.Code(err) {
	case codes.NotFound:
		return usererr.WithHint(Explain(err), "choir job list shows the jobs")
	case codes.AlreadyExists:
		if rpc.Reason(err) == rpc.NameDeleted {
			return usererr.WithHint(Explain(err),
				"choose another name; the key model keeps the name of its releases")
		}
		return usererr.WithHint(Explain(err),
			"choose another name, or train more rounds of the job that has ended: "+
				"choir job continue "+name+" --rounds N")
	}
	return Explain(err)
}
