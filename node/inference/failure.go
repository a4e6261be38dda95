package inference

import (
	"errors"
	"net/http"
	"strings"
)

// Reasons of failed requests, which are also labels of the metric.
const (
	failedBody     = "body"     // not a request of the protocol
	failedEncoding = "encoding" // unknown Content-Encoding
	failedSize     = "size"     // the body is too large
	failedInputs   = "inputs"   // tensors do not fit each other or the schema
	failedOutputs  = "outputs"  // the model has no such output
	failedModel    = "model"    // no such model or version
	failedToken    = "token"
	failedOrigin   = "origin"  // a web page without access
	failedHost     = "host"    // the Host header does not name this machine
	failedEncoder  = "encoder" // the model's encoder is on its way
	failedOther    = "other"
)

// failureReasons are all reasons.
var failureReasons = []string{failedBody, failedEncoding, failedSize, failedInputs, failedOutputs,
	failedModel, failedToken, failedOrigin, failedHost, failedEncoder, failedOther}

// requestError is an error with a reason.
type requestError struct {
	reason string
	error
}

func (f *requestError) Unwrap() error { return f.error }

func newRequestError(reason string, err error) error {
	if err == nil {
		return nil
	}
	return &requestError{reason, err}
}

// reasonOf returns the reason of an error.
func reasonOf(err error) string {
	if f := (*requestError)(nil); errors.As(err, &f) {
		return f.reason
	}
	return failedOther
}

// failureCodes are the HTTP codes of the reasons.
var failureCodes = map[string]int{
	failedBody: http.StatusBadRequest, failedInputs: http.StatusBadRequest,
	failedOutputs:  http.StatusBadRequest,
	failedEncoding: http.StatusUnsupportedMediaType, failedSize: http.StatusRequestEntityTooLarge,
	failedModel: http.StatusNotFound, failedToken: http.StatusUnauthorized,
	failedOrigin: http.StatusForbidden, failedHost: http.StatusForbidden,
	failedEncoder: http.StatusServiceUnavailable, failedOther: http.StatusInternalServerError,
}

// fail replies with an error, and counts it if the request was for a prediction.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	reason := reasonOf(err)
	if strings.HasSuffix(r.URL.Path, "/infer") {
		s.deps.Metrics.failures.WithLabelValues(reason).Inc()
	}
	switch reason {
	case failedToken:
		w.Header().Set("WWW-Authenticate", `Bearer realm="choir"`)
	case failedEncoding:
		w.Header().Set("Accept-Encoding", "gzip, deflate")
	}
	ReplyError(w, failureCodes[reason], err)
}
