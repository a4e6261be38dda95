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

// Reasons; docs/internals/wire.md lists all of them.
const (
	NameDeleted = "NAME_DELETED" // a new job has the name of a deleted one
	// a finished job does not continue if the request names no number of rounds
	NoRounds      = "NO_ROUNDS"
	CanaryWorse   = "CANARY_WORSE"   // a canary does worse than the release before
	CanaryUnknown = "CANARY_UNKNOWN" // too few answers tell how a canary does
	CanaryNoData  = "CANARY_NO_DATA" // nodes may send no counts of a canary, so waiting does not help
)

// reasonDomain distinguishes choir's reasons from those of other software.
const reasonDomain = "choir"

// WithReason adds a reason to the status of an error, for callers that have to tell apart errors
// with the same code.
func WithReason(err error, reason string) error {
	return withInfo(err, &errdetails.ErrorInfo{Reason: reason})
}

func withInfo(err error, info *errdetails.ErrorInfo) error {
	info.Domain = reasonDomain
	s, detailErr := status.Convert(err).WithDetails(info)
	if detailErr != nil {
		return err // the caller gets code and text only
	}
	return s.Err()
}

// Reason returns the reason that a coordinator gave, or "" if it gave none.
func Reason(err error) string { return infoOf(err).GetReason() }

func infoOf(err error) *errdetails.ErrorInfo {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Domain == reasonDomain {
			return info
		}
	}
	return nil
}

// Error returns the status of an error with a code and arguments, which must be plain texts.
func Error(code codes.Code, r *reasons.Reason) error {
	info := &errdetails.ErrorInfo{Reason: string(r.Code), Metadata: map[string]string{}}
	for i, arg := range r.Args {
		info.Metadata[argKey(i)] = arg.Sentence()
	}
	return withInfo(status.Error(code, r.Sentence()), info)
}

// Cause returns the reason of a call's error, also if an older coordinator sent only a sentence.
func Cause(err error) *reasons.Reason {
	text, info := status.Convert(err).Message(), infoOf(err)
	if info == nil {
		return reasons.Decode(text)
	}
	r := &reasons.Reason{Code: reasons.Code(info.Reason), Text: text}
	for i := range len(info.Metadata) {
		r.Args = append(r.Args, reasons.Plain(info.Metadata[argKey(i)]))
	}
	return r
}

func argKey(i int) string { return "arg" + strconv.Itoa(i+1) }

// HasCode reports whether a call failed with the code. err may join the errors of several calls, of
// which status.Code would look only at the first.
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

// RemoteError returns the error with the text of the other end only, without what gRPC adds to it.
// Code and reason stay.
func RemoteError(err error) error {
	s := status.Convert(err)
	// The message of a wrapped error includes what the caller has added.
	if p := s.Proto(); p != nil && errors.Unwrap(err) == nil {
		p.Message = Cause(err).String()
		s = status.FromProto(p)
	}
	return remoteError{s}
}

type remoteError struct{ status *status.Status }

func (s remoteError) Error() string              { return s.status.Message() }
func (s remoteError) GRPCStatus() *status.Status { return s.status }

// RetryAfterError returns the error of a busy server: the caller keeps its connection, and calls
// again after d.
func RetryAfterError(d time.Duration, text string) error {
	s := status.New(codes.ResourceExhausted, text)
	if with, err := s.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(d)}); err == nil {
		s = with
	}
	return s.Err()
}

// RetryAfter returns how long a busy server asked the caller to wait; 0 for any other error.
func RetryAfter(err error) time.Duration {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.RetryInfo); ok {
			return max(info.RetryDelay.AsDuration(), 0)
		}
	}
	return 0
}
