package rpc

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"choir.example/internal/reasons"
)

// Machine-readable reasons that a coordinator attaches to gRPC errors. proto/wire.md lists
// all of them.
const (
	NameDeleted = "NAME_DELETED" // a new job has the same name as a deleted job
	// NoRounds means that a request to continue a finished job did not specify a number of rounds.
	NoRounds      = "NO_ROUNDS"
	CanaryWorse   = "CANARY_WORSE"   // the canary performs worse than the previous release
	CanaryUnknown = "CANARY_UNKNOWN" // there are too few predictions to evaluate the canary
	// CanaryNoData means that the canary cannot be evaluated, because nodes are not allowed to
	// report its results. Waiting longer will not help.
	CanaryNoData = "CANARY_NO_DATA"
	// Unmasks means that a job would expose nodes in masked sums, and the request did not confirm it.
	Unmasks = "UNMASKS"
	// CannotMask means that a job that is masked by default could not start, or would hide nothing.
	CannotMask = "CANNOT_MASK"
)

// reasonDomain distinguishes choir's reasons from those of other software.
const reasonDomain = "choir"

// WithReason adds a machine-readable reason to an error's gRPC status, so that callers can
// distinguish errors with the same status code.
func WithReason(err error, reason string) error {
	return withInfo(err, &errdetails.ErrorInfo{Reason: reason})
}

func withInfo(err error, info *errdetails.ErrorInfo) error {
	info.Domain = reasonDomain
	s, detailErr := status.Convert(err).WithDetails(info)
	if detailErr != nil {
		// The reason could not be attached. Return the original error, which still has its status
		// code and message.
		return err
	}
	return s.Err()
}

// Reason returns the machine-readable reason that a coordinator attached to err, or "" if there is
// none.
func Reason(err error) string { return infoOf(err).GetReason() }

func infoOf(err error) *errdetails.ErrorInfo {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == reasonDomain {
			return info
		}
	}
	return nil
}

// Error returns a gRPC status error that carries r's message, reason code and arguments. The
// arguments must be plain text.
func Error(code codes.Code, r *reasons.Reason) error {
	info := &errdetails.ErrorInfo{Reason: string(r.Code), Metadata: map[string]string{}}
	for i, arg := range r.Args {
		info.Metadata[argKey(i)] = arg.Sentence()
	}
	return withInfo(status.Error(code, r.Sentence()), info)
}

// Cause returns the structured reason for a failed call. The reason has no code if the server
// attached none.
func Cause(err error) *reasons.Reason {
	text, info := status.Convert(err).Message(), infoOf(err)
	if info == nil {
		return reasons.Plain(text)
	}
	r := &reasons.Reason{Code: reasons.Code(info.Reason), Text: text}
	for i := range len(info.Metadata) {
		r.Args = append(r.Args, reasons.Plain(info.Metadata[argKey(i)]))
	}
	return r
}

func argKey(i int) string { return "arg" + strconv.Itoa(i+1) }

// HasCode reports whether a call failed with the given status code. Unlike status.Code, which looks
// only at the first error, it checks every error joined in err.
func HasCode(err error, code codes.Code) bool {
	switch err := err.(type) {
	case interface{ GRPCStatus() *status.Status }:
		return err.GRPCStatus().Code() == code
	case interface{ Unwrap() error }:
		return HasCode(err.Unwrap(), code)
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(err.Unwrap(), func(err error) bool { return HasCode(err, code) })
	}
	return false
}

// RemoteError returns an error whose text is only the server's message, without gRPC's prefix. The
// status code and reason are preserved.
func RemoteError(err error) error {
	s := status.Convert(err)
	// Rebuild the message from the server's structured reason, in the wording of this version of
	// choir. If err wraps another error, keep the original message, because it includes context
	// that the caller added.
	if p := s.Proto(); p != nil && errors.Unwrap(err) == nil {
		p.Message = Cause(err).String()
		s = status.FromProto(p)
	}
	return remoteError{s}
}

type remoteError struct{ status *status.Status }

func (s remoteError) Error() string              { return s.status.Message() }
func (s remoteError) GRPCStatus() *status.Status { return s.status }

// RetryAfterError returns the error that a busy server sends. It asks the caller to keep its
// connection open and to retry after the delay d.
func RetryAfterError(d time.Duration, text string) error {
	s := status.New(codes.ResourceExhausted, text)
	if with, err := s.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(d)}); err == nil {
		s = with
	}
	return s.Err()
}

// RetryAfter returns how long a busy server asked the caller to wait. It returns 0 for any other
// error.
func RetryAfter(err error) time.Duration {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.RetryInfo); ok {
			return max(info.RetryDelay.AsDuration(), 0)
		}
	}
	return 0
}
