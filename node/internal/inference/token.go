package inference

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"choir.example/node/internal/httptoken"
)

// tokenFile is the name of the file in the node's directory that holds the full token.
const tokenFile = httptoken.File

// access is what a caller may do. Each level includes the lower ones.
type access int

const (
	// noAccess allows only the health probes.
	noAccess access = iota
	// sharedAccess allows metadata, and predictions that depend only on the release and the request.
	sharedAccess
	// predictAccess adds the predictions that read stored rows or a personal model.
	predictAccess
	// fullAccess adds feedback and the tables.
	fullAccess
)

const tokenAdvice = `the bearer token is missing or wrong: send "Authorization: Bearer …" with the ` +
	"contents of "

var (
	errToken        = errors.New(tokenAdvice + tokenFile + " from the node's directory")
	errPredictToken = errors.New(tokenAdvice + httptoken.PredictFile + " or " + tokenFile +
		" from the node's directory")
)

// token is a bearer token that clients use to authenticate.
type token string

// AcceptToken makes the server accept a second full token beside the one that it started with, and
// the prediction token that belongs to it.
func (s *Server) AcceptToken(second string) {
	s.secondTokens.Store(&tokenPair{token(second), token(httptoken.ForPredictions(second))})
}

type tokenPair struct{ full, predict token }

// tokenAccess returns what the value of an Authorization header grants.
func (s *Server) tokenAccess(credentials string) access {
	var second tokenPair
	if p := s.secondTokens.Load(); p != nil {
		second = *p
	}
	switch {
	case s.token.matches(credentials) || second.full.matches(credentials):
		return fullAccess
	case s.predictToken.matches(credentials) || second.predict.matches(credentials):
		return predictAccess
	}
	return noAccess
}

// anonymousAccess returns what a caller without a token may do on a port.
func (s *Server) anonymousAccess(remote bool) access {
	switch {
	case remote:
		return noAccess
	case s.requireToken == nil:
		return sharedAccess
	case *s.requireToken:
		return noAccess
	}
	return predictAccess
}

// accessOf returns what the sender of an HTTP request may do.
func (s *Server) accessOf(r *http.Request) access {
	return max(s.anonymousAccess(s.remote), s.tokenAccess(r.Header.Get("Authorization")))
}

// authorizes reports whether a request has the full token.
func (s *Server) authorizes(r *http.Request) bool { return s.accessOf(r) == fullAccess }

// checkAccess returns an error if the caller may not request predictions from the release. Handlers
// call it first, so that a refusal does not count as a failure of the release.
func (m *release) checkAccess(caller access) error {
	readsRows := m.histories != nil || m.historyFeatures != nil
	if !readsRows || caller >= predictAccess {
		return nil
	}
	return newRequestError(failedToken,
		fmt.Errorf("model %s reads the node's stored rows, and %w", m.model.Name, errPredictToken))
}

// matches reports whether the value of an Authorization header is "Bearer" followed by the token.
// The word "Bearer" is not case-sensitive.
func (t token) matches(credentials string) bool {
	scheme, shown, _ := strings.Cut(credentials, " ")
	return strings.EqualFold(scheme, "Bearer") && t != "" &&
		subtle.ConstantTimeCompare([]byte(strings.TrimLeft(shown, " ")), []byte(t)) == 1
}
