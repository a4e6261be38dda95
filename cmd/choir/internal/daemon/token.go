package daemon

import (
	"errors"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	"google.golang.org/grpc/codes"
)

// ReadToken reads an enrolment token. source is the token itself, a file name, or "-" for standard
// input.
func ReadToken(source string) (*seal.Token, error) {
	text := source
	if !strings.HasPrefix(source, "choir-token-") {
		b, err := cli.ReadSecret("token", strings.TrimPrefix(source, "@"))
		if err != nil {
			return nil, err
		}
		text = string(b)
	}
	token, err := seal.ParseToken(text)
	if err != nil {
		return nil, usererr.WithHint(err,
			"copy the whole token, or ask an operator to create a new token with choir token create")
	}
	return token, nil
}

// EnrolError adds a hint to the error of a node that cannot enrol.
func EnrolError(err error) error {
	if rpc.HasCode(err, codes.AlreadyExists) {
		return usererr.WithHint(err,
			"another node has already used this name, and names cannot be reused; choose another name in "+
				"the configuration and retry with the same token")
	}
	return tokenError(err)
}

// JoinError adds a hint to the error of a coordinator that cannot join.
func JoinError(err error) error {
	if rpc.HasCode(err, codes.AlreadyExists) {
		return usererr.WithHint(err,
			"to replace a lost coordinator that had this name or address, first remove it with choir "+
				"cluster remove NAME; otherwise choose another name and address for the new coordinator")
	}
	return tokenError(err)
}

// tokenError adds a hint to an error about a token.
func tokenError(err error) error {
	refused := errors.Is(err, seal.ErrUnfitToken) || rpc.HasCode(err, codes.PermissionDenied)
	switch {
	case refused && errors.Is(err, seal.ErrExpired):
		return usererr.WithHint(err,
			"check this machine's clock, which shows "+clock.NowText()+
				". If the clock is correct, ask an operator to create a new token with choir token create")
	case errors.Is(err, seal.ErrForeign) && !rpc.HasCode(err, codes.Unavailable):
		// The daemon's directory and the token belong to different federations. The error comes
		// from a local check, not from a connection to a coordinator.
		return usererr.WithHint(err,
			"the directory belongs to another federation; set another dir in the configuration, or use a "+
				"token from that federation")
	case refused:
		return usererr.WithHint(err,
			"ask an operator to create a new token with choir token create; choir token list shows the "+
				"state of this token")
	}
	return err
}
