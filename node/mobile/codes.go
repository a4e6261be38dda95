package mobile

import (
	"errors"

	"choir.example/internal/rpc"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/membership"
	"choir.example/privacy/seal"

	"google.golang.org/grpc/codes"
)

// The results of ErrorCode.
const (
	CodeNotEnrolled = "not_enrolled" // also after expiry: get a token and call Enrol
	CodeClosed      = "closed"       // call Open
	CodeInvalid     = "invalid"      // an argument or the configuration is wrong
	CodeOffline     = "offline"      // no coordinator is available: try again later
	CodeToken       = "token"        // the token is malformed, expired, used or for another role
	CodeRevoked     = "revoked"      // an operator has revoked the node
	CodeWrongKey    = "wrong_key"    // the key does not open the directory
	CodeNoModel     = "no_model"     // the node does not serve the model yet
	CodeInternal    = "internal"     // any other error, such as a full disk
)

// ErrorCode returns the code of an error from this package, or "" for nil. Other languages cannot
// use errors.Is.
func ErrorCode(err error) string {
	coded, ok := errors.AsType[*codedError](err)
	switch {
	case err == nil:
		return ""
	case ok:
		return coded.code
	case errors.Is(err, ErrClosed):
		return CodeClosed
	case errors.Is(err, ErrNotEnrolled):
		return CodeNotEnrolled
	case errors.Is(err, membership.ErrOffline):
		return CodeOffline
	case errors.Is(err, seal.ErrRevoked):
		return CodeRevoked
	case errors.Is(err, identity.ErrKind):
		return CodeInvalid
	}
	return CodeInternal
}

type codedError struct {
	code string
	error
}

func (e *codedError) Unwrap() error { return e.error }

// withCode attaches a code to an error. It returns nil for nil.
func withCode(code string, err error) error {
	if err == nil {
		return nil
	}
	return &codedError{code, err}
}

// enrolmentError attaches a code to the result of an enrolment.
func enrolmentError(err error) error {
	switch {
	case errors.Is(err, seal.ErrUnfitToken), rpc.HasCode(err, codes.PermissionDenied):
		return withCode(CodeToken, err)
	case rpc.HasCode(err, codes.AlreadyExists), rpc.HasCode(err, codes.InvalidArgument):
		return withCode(CodeInvalid, err)
	// A hotel's login page, for example, may intercept the connection.
	case rpc.HasCode(err, codes.ResourceExhausted), errors.As(err, new(*rpc.NoResponseError)):
		return withCode(CodeOffline, err)
	}
	return err
}
