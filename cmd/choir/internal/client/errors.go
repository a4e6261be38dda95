package client

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/rpc"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Explain converts a gRPC error into an error for users, with a hint where one applies.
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
			"the coordinators rejected this credential; ask the holder of the root key to issue a new one "+
				"with choir credential create")
	case codes.PermissionDenied:
		return usererr.WithHint(text, "this command requires a different role; run choir credential "+
			"list to see your role")
	case codes.Unimplemented:
		return usererr.WithHint(text,
			"the coordinator runs a different version of choir; run choir version to see the version on "+
				"this machine")
	case codes.Canceled:
		return errors.New("interrupted")
	}
	// No hint applies. Callers can still read the gRPC code and the reason from the returned error.
	return text
}

// unavailableHint adds a hint to an error with code Unavailable.
func unavailableHint(err, text error) error {
	switch {
	case dialer.IsBlocked(err):
		return usererr.WithHint(text, "see docs/how-to/proxies.md for working proxy configurations")
	case errors.Is(err, seal.ErrForeign):
		return usererr.WithHint(text,
			"the addresses in context.yaml belong to another federation; use that federation's context")
	case errors.Is(err, rpc.ErrClosed):
		return usererr.WithHint(fmt.Errorf("a coordinator closed the connection: %w", text),
			"the credential may be revoked or expired; check it with choir credential list. If the root "+
				"key was rotated, get a new credential with choir credential create")
	case isServerError(err):
		return usererr.WithHint(fmt.Errorf("the coordinators cannot handle the request now: %w", text),
			"a majority of the coordinators must be running and able to reach each other; check them with "+
				"choir cluster status")
	case closedDuringHandshake(text):
		return usererr.WithHint(fmt.Errorf("the connection was closed during the TLS handshake: %w",
			text),
			"check that the coordinators are running; a load balancer must connect to them "+
				"without the PROXY protocol")
	}
	return usererr.WithHint(fmt.Errorf("no coordinator responds: %w", text),
		"check that a majority of the coordinators is running and that the addresses in context.yaml "+
			"are correct; if you use choir up, start it first")
}

// closedDuringHandshake reports whether a server accepted the connection and closed it without
// presenting a certificate. It matches the error text because gRPC does not preserve the original
// error.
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

// unavailableError is returned when no coordinator could handle a call. It holds one error per
// address.
type unavailableError []error

func (u unavailableError) Error() string {
	var texts []string
	for _, err := range u {
		texts = append(texts, err.Error())
	}
	return strings.Join(texts, "; ")
}

// GRPCStatus returns a status with the gRPC code Unavailable. All the errors in u have that code.
func (u unavailableError) GRPCStatus() *status.Status {
	return status.New(codes.Unavailable, u.Error())
}

func (u unavailableError) Unwrap() []error { return u }

// PlainHint says how to run a job that cannot have the default masks.
const PlainHint = "to let the coordinators read each node's update, add this line to the job " +
	"file: privacy: {updates: plain}"

// JobError adds a hint to a coordinator's error about a job.
func JobError(name string, err error) error {
	switch status.Code(err) {
	case codes.FailedPrecondition:
		if rpc.Reason(err) == rpc.Unmasks {
			return usererr.WithHint(Explain(err), "use a job with privacy: {updates: masked}; or, if "+
				"the nodes' owners accept this, add --unmask")
		}
		if rpc.Reason(err) == rpc.CannotMask {
			return usererr.WithHint(Explain(err), PlainHint)
		}
	case codes.NotFound:
		return usererr.WithHint(Explain(err), "run choir job list to see the jobs")
	case codes.AlreadyExists:
		if rpc.Reason(err) == rpc.NameDeleted {
			return usererr.WithHint(Explain(err),
				"choose another job name; to keep releasing under the same model name, set model: NAME in "+
					"the job file")
		}
		return usererr.WithHint(Explain(err),
			"choose another name, or add rounds to the existing job once it has ended: choir job "+
				"continue "+name+" --rounds N")
	}
	return Explain(err)
}
