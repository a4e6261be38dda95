package inference

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"choir.example/node/internal/openai"
)

// These constants are the reasons why a request can fail. They are also the values of the "reason"
// label of the Prometheus metric that counts failed requests.
const (
	failedBody     = "body"     // the body is not a valid request
	failedEncoding = "encoding" // unknown Content-Encoding
	failedSize     = "size"     // the body is too large
	failedInputs   = "inputs"   // the tensors do not match each other or the schema
	failedOutputs  = "outputs"  // the model has no such output
	failedModel    = "model"    // no such model or version
	failedToken    = "token"
	failedOrigin   = "origin"  // the web page's origin is not allowed
	failedHost     = "host"    // the Host header does not name this machine
	failedEncoder  = "encoder" // the model's text encoder is still being downloaded
	failedHistory  = "history" // the node cannot read the rows that the model needs
	failedBusy     = "busy"    // too many texts are waiting to be generated
	failedOther    = "other"
)

// failureReasons lists all failure reasons.
var failureReasons = []string{failedBody, failedEncoding, failedSize, failedInputs, failedOutputs,
	failedModel, failedToken, failedOrigin, failedHost, failedEncoder, failedHistory, failedBusy,
	failedOther}

// requestError is an error annotated with a failure reason.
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

// reasonOf returns the failure reason of an error, or failedOther if it has none.
func reasonOf(err error) string {
	if f := (*requestError)(nil); errors.As(err, &f) {
		return f.reason
	}
	return failedOther
}

// failureCodes maps failure reasons to HTTP status codes.
var failureCodes = map[string]int{
	failedBody: http.StatusBadRequest, failedInputs: http.StatusBadRequest,
	failedOutputs:  http.StatusBadRequest,
	failedEncoding: http.StatusUnsupportedMediaType, failedSize: http.StatusRequestEntityTooLarge,
	failedModel: http.StatusNotFound, failedToken: http.StatusUnauthorized,
	failedOrigin: http.StatusForbidden, failedHost: http.StatusForbidden,
	failedEncoder: http.StatusServiceUnavailable, failedOther: http.StatusInternalServerError,
	failedBusy: http.StatusTooManyRequests, failedHistory: http.StatusServiceUnavailable,
}

// fail sends an error response. For prediction requests, it also increments the failure metric.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	reason := reasonOf(err)
	if strings.HasSuffix(r.URL.Path, "/infer") || r.URL.Path == chatPath {
		s.deps.Metrics.failures.WithLabelValues(reason).Inc()
	}
	setErrorHeaders(w.Header(), err)
	if isOpenAIPath(r.URL.Path) {
		openai.WriteError(w, failureCodes[reason], reason, err)
		return
	}
	ReplyError(w, failureCodes[reason], err)
}

// setErrorHeaders sets the headers that tell a client how to repeat a failed request.
func setErrorHeaders(h http.Header, err error) {
	switch reasonOf(err) {
	case failedToken:
		h.Set("WWW-Authenticate", `Bearer realm="choir"`)
	case failedEncoding:
		h.Set("Accept-Encoding", "gzip, deflate")
	}
	if full, ok := errors.AsType[queueFullError](err); ok {
		h.Set("Retry-After", strconv.Itoa(int(full.retryAfter.Seconds())))
	}
}
