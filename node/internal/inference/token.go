package inference

import (
	"crypto/subtle"
	"errors"
	"net/http"
	"strings"

	"choir.example/node/internal/httptoken"
)

// tokenFile is the name of the file in the node's directory that holds the bearer token. Sending
// feedback or rows always requires the token. On a non-loopback address, or if Config.RequireToken
// is set, all requests except health probes require it.
const tokenFile = httptoken.File

var errToken = errors.New("the bearer token is missing or wrong: send \"Authorization: Bearer …\" with the contents of " + tokenFile + " from the node's directory")

// token is the bearer token that clients use to authenticate.
type token string

// AcceptToken makes the server accept a second token beside the one that it started with.
func (s *Server) AcceptToken(second string) { s.secondToken.Store(new(token(second))) }

// authorizes reports whether a request's Authorization header contains a valid token.
func (s *Server) authorizes(r *http.Request) bool {
	return s.accepts(r.Header.Get("Authorization"))
}

// accepts reports whether the value of an Authorization header contains a valid token.
func (s *Server) accepts(credentials string) bool {
	second := s.secondToken.Load()
	return s.token.matches(credentials) || second != nil && second.matches(credentials)
}

// matches reports whether the value of an Authorization header is "Bearer" followed by the token.
// The word "Bearer" is not case-sensitive.
func (t token) matches(credentials string) bool {
	scheme, shown, _ := strings.Cut(credentials, " ")
	return strings.EqualFold(scheme, "Bearer") && t != "" &&
		subtle.ConstantTimeCompare([]byte(strings.TrimLeft(shown, " ")), []byte(t)) == 1
}
