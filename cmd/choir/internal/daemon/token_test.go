package daemon

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The hint depends on the kind of the error, not on words in it such as a directory's name.
func TestEnrolHints(t *testing.T) {
	at := func(address string, err error) error { return fmt.Errorf("%s: %w", address, err) }
	away := at("c1:7100", status.Error(codes.Unavailable, "away"))
	foreign := usererr.WithKind(seal.ErrForeign, seal.ErrUnfitToken)
	for name, c := range map[string]struct {
		err  error
		hint string
	}{
		"a directory's name": {errors.New("identity in /srv/token-box is malformed"), ""},
		"nobody there":       {at("token.example:7100", away), ""},
		"unfit": {usererr.WithKind(errors.New("for another role"), seal.ErrUnfitToken),
			"ask an operator to create a new token"},
		"refused by one": {errors.Join(away,
			at("c2:7100", status.Error(codes.PermissionDenied, "no"))),
			"ask an operator to create a new token"},
		"taken at one": {errors.Join(away, at("c2:7100", status.Error(codes.AlreadyExists, "no"))),
			"another node has already used this name"},
		"expired": {at("enrol n1", usererr.WithKind(seal.ErrExpired, seal.ErrUnfitToken)),
			"check this machine's clock"},
		"another directory": {foreign, "the directory belongs to another federation"},
		"another server":    {errors.Join(away, foreign), "ask an operator to create a new token"},
	} {
		hint := ""
		if hintText := (*usererr.Hinted)(nil); errors.As(EnrolError(c.err), &hintText) {
			hint = hintText.Hint
		}
		if !strings.HasPrefix(hint, c.hint) || (hint == "") != (c.hint == "") {
			t.Errorf("%s: hint %q, want %q", name, hint, c.hint)
		}
	}
}
