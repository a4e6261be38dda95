package node

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// A token names the coordinators' addresses and pins their roster. So a new one leads a node to
// coordinators that it cannot find or follow. A stale one, which a service may pass at every start,
// pins no newer roster than the node has, and changes nothing.

const tokenFile = "last-token"

// loadToken returns the last token that the owner gave, or an empty one.
func loadToken(dir string, box *seal.Box) (*seal.Token, error) {
	file := sealedfile.In(dir, tokenFile, box)
	text, ok, err := readReplaceable(file)
	if err != nil || !ok {
		return &seal.Token{}, err
	}
	token, err := seal.ParseToken(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w; remove it", file.Path, err)
	}
	return token, nil
}

func saveToken(dir string, box *seal.Box, token *seal.Token) error {
	return sealedfile.In(dir, tokenFile, box).Write([]byte(token.String()))
}

// takeToken is Enrol for a node that is enrolled.
func (id *identity) takeToken(
	ctx context.Context, cfg Config, deps Deps, box *seal.Box, token *seal.Token,
) (err error) {
	if err := id.checkName(cfg); err != nil {
		return err
	}
	if id.roots, err = openRoots(cfg.Dir, id.root, box, deps.Log); err != nil {
		return err
	}
	if id.roster, err = openRoster(cfg.Dir, box); err != nil {
		return err
	}
	s, err := openScout(cfg.Dir, box, id, deps)
	if err != nil {
		return err
	}
	if s.token.ID != token.ID {
		if !s.isOwnFederation(ctx, token) {
			return foreignToken(id, token)
		}
		if err := saveToken(cfg.Dir, box, token); err != nil {
			return err
		}
	}
	s.token, deps.Now = token, id.clock.Now
	if !s.needsEnrolment(ctx, deps) {
		deps.Log.Info("this node is enrolled already; the token is not used, " +
			"except to find newer coordinators")
		return nil
	}
	if err := token.Check(deps.Now()); err != nil { // the node can still answer predictions
		deps.Log.Warn("this node needs a new token", "error", clockError(err, deps.Now()))
		return nil
	}
	return id.join(ctx, cfg, deps, box, token)
}

// isOwnFederation reports whether the node knows a token's root, or a coordinator shows that it
// comes before or after the node's.
func (s *scout) isOwnFederation(ctx context.Context, token *seal.Token) bool {
	if s.id.roots.knows(token.Root) {
		return true
	}
	ask := func(ctx context.Context, at string) testimony { return s.ask(ctx, at, unmeasured) }
	for t := range inquireAll(ctx, token.Addresses, ask) {
		for _, root := range t.shown {
			if t.who.Key != nil && seal.Fingerprint(root.Raw) == token.Root &&
				seal.LineageFrom(root).Learn(t.shown, newestStart(t.shown)).Present().Equal(t.roots.Present()) {
				return true
			}
		}
	}
	return false
}

// needsEnrolment reports whether the node's certificate is too old to renew, or a restore has lost
// the node. It asks nobody if the token has expired.
func (s *scout) needsEnrolment(ctx context.Context, deps Deps) bool {
	if s.token.Check(deps.Now()) != nil {
		return s.id.mustEnrolAgain(deps.Now())
	}
	asking := *s.id
	asking.addresses, asking.roster = s.token.Addresses, nil
	c := newClient(&asking, deps)
	why := c.askExclusion(ctx, callTimeout)
	if s.id.clock.doubted.Load() && c.reachability.handshakes.Load() > 0 &&
		s.search(ctx, s.token.Addresses, unmeasured).clockMoved {
		why = c.askExclusion(ctx, callTimeout)
	}
	return errors.Is(why, errForgotten) || s.id.mustEnrolAgain(deps.Now())
}
