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

// ReadToken reads a token: from a file, from standard input if source is "-", or the token itself.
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
			"copy the whole line, or ask an operator for a new token: choir token create")
	}
	return token, nil
}

// EnrolError adds a hint to the error of a node that cannot enrol.
func EnrolError(err error) error {
	if rpc.HasCode(err, codes.AlreadyExists) {
		return usererr.WithHint(err,
			"another node has had this name, and names are not reused; choose another name in the "+
				"configuration and use the same token")
	}
	return tokenError(err)
}

// JoinError adds a hint to the error of a coordinator that cannot join.
func JoinError(err error) error {
	if rpc.HasCode(err, codes.AlreadyExists) {
		return usererr.WithHint(err,
			"if the other coordinator is lost, free its name and address with choir cluster remove "+
				"NAME; otherwise choose others here")
	}
	return tokenError(err)
}

// tokenError adds a hint to an error about a token.
func tokenError(err error) error {
	refused := errors.Is(err, seal.ErrUnfitToken) || rpc.HasCode(err, codes.PermissionDenied)
	switch {
	case refused && errors.Is(err, seal.ErrExpired):
		return usererr.WithHint(err,
			"check this machine's clock: it shows "+clock.NowText()+". If it is right, ask an operator for "+
				"a new token: choir token create")
	case errors.Is(err, seal.ErrForeign) && !rpc.HasCode(err, codes.Unavailable):
		// the directory is foreign, not the server
		return usererr.WithHint(err,
			"the directory belongs to another federation; choose another dir in the configuration, or "+
				"use a token of that federation")
	case refused:
		return usererr.WithHint(err,
			"ask an operator for a new token: choir token create; choir token list shows what happened "+
				"to this one")
	}
	return err
}
