package rpc

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/internal/reasons"
)

// A reason is sent in addition to the text and code, which are unchanged for clients that do not
// support reasons.
func TestReason(t *testing.T) {
	plain := status.Error(codes.InvalidArgument, "continue toy: for no rounds")
	err := WithReason(plain, NoRounds)
	if err.Error() != plain.Error() || status.Code(err) != codes.InvalidArgument {
		t.Errorf("%v, want the text and code of %v", err, plain)
	}
	over := RemoteError(fmt.Errorf("ask: %w", err))
	if Reason(err) != NoRounds || Reason(over) != NoRounds ||
		status.Code(over) != codes.InvalidArgument {
		t.Errorf("reasons %q and %q, want %q", Reason(err), Reason(over), NoRounds)
	}
	if got := RemoteError(plain).Error(); got != "continue toy: for no rounds" {
		t.Errorf("said %q", got)
	}
	for _, err := range []error{nil, errors.New("NO_ROUNDS"), plain} {
		if r := Reason(err); r != "" {
			t.Errorf("%v has reason %q", err, r)
		}
	}
}

// If several coordinators were tried, the code may be in any of their errors.
func TestHasCode(t *testing.T) {
	err := fmt.Errorf("enrol: %w", errors.Join(
		fmt.Errorf("c1: %w", status.Error(codes.Unavailable, "away")),
		fmt.Errorf("c2: %w", status.Error(codes.AlreadyExists, "taken"))))
	for code, want := range map[codes.Code]bool{codes.Unavailable: true, codes.AlreadyExists: true,
		codes.PermissionDenied: false, codes.OK: false} {
		if HasCode(err, code) != want {
			t.Errorf("%v: %v, want %v", code, !want, want)
		}
	}
	if HasCode(nil, codes.OK) || HasCode(errors.New("x"), codes.Unknown) {
		t.Error("no call ended with a code")
	}
}

func TestErrorsCarryCodeAndArguments(t *testing.T) {
	const sentence = "node a may not call /Submit"
	sent := Error(codes.PermissionDenied, reasons.New(reasons.WrongRole, "node a", "/Submit"))
	reworded := status.Convert(sent).Proto()
	if reworded.Message != sentence {
		t.Errorf("the message is %q", reworded.Message)
	}
	reworded.Message = "other words"
	for _, err := range []error{sent, status.ErrorProto(reworded)} {
		if !Cause(err).Is(reasons.WrongRole) || RemoteError(err).Error() != sentence {
			t.Errorf("%v has the cause %#v, and says %q", err, Cause(err), RemoteError(err))
		}
	}
}
