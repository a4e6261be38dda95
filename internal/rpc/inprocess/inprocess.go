// Package inprocess sends HTTP requests to a handler in the same process, without a connection.
//
//	client := &http.Client{Transport: inprocess.Transport{Handler: mux}}
//
// Both bodies are streamed, so their size does not affect memory use. Unlike on a socket, a request
// never outlives its caller: cancelling it cancels the handler's context, and closing the response
// waits for the handler. The caller can then close whatever the handler uses.
package inprocess

import (
	"context"
	"fmt"
	"io"
	"net/http"
)

// Transport is an http.RoundTripper that calls a handler.
type Transport struct{ Handler http.Handler }

type carriedKey struct{}

// Carries reports whether a handler received r from a Transport.
func Carries(r *http.Request) bool { return r.Context().Value(carriedKey{}) != nil }

// RoundTrip returns as soon as the handler has begun its response.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(context.WithValue(r.Context(), carriedKey{}, true))
	r = r.Clone(ctx)
	if r.Body == nil {
		r.Body = http.NoBody
	}
	out, in := io.Pipe()
	w := &responseWriter{header: http.Header{}, body: in, begun: make(chan struct{})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer in.Close()
		defer r.Body.Close()
		t.Handler.ServeHTTP(w, r)
		w.WriteHeader(http.StatusOK)
	}()
	<-w.begun
	w.response.Body = responseBody{PipeReader: out, cancel: cancel, done: done}
	return w.response, nil
}

// Abort ends a response that has begun, so that the client does not mistake it for a complete one.
// A client of a Transport reads the cause; any other client only loses its connection. The handler
// must return afterwards.
func Abort(w http.ResponseWriter, cause error) {
	own, ok := w.(*responseWriter)
	if !ok {
		panic(http.ErrAbortHandler)
	}
	own.body.CloseWithError(cause)
}

type responseWriter struct {
	header   http.Header
	body     *io.PipeWriter
	response *http.Response
	begun    chan struct{} // closed once response is set
}

func (w *responseWriter) Header() http.Header { return w.header }

func (w *responseWriter) WriteHeader(code int) {
	if w.response != nil {
		return
	}
	w.response = &http.Response{StatusCode: code, Header: w.header.Clone(), ContentLength: -1,
		Status: fmt.Sprintf("%d %s", code, http.StatusText(code))}
	close(w.begun)
}

func (w *responseWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(b)
}

type responseBody struct {
	*io.PipeReader
	cancel context.CancelFunc
	done   <-chan struct{}
}

// Close stops the handler, and waits for it.
func (b responseBody) Close() error {
	b.cancel()
	err := b.PipeReader.Close()
	<-b.done
	return err
}
