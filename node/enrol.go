package node

import (
	"context"

	"choir.example/node/internal/erasure"
	"choir.example/node/internal/membership"
	"choir.example/privacy/seal"
)

// Enrol makes the node a member of the token's federation: it makes a key, proves that it has it,
// and saves the certificate. Enrol may be repeated with the same token and, until it succeeds, with
// another token or name. The key stays the same.
//
// An enrolled node keeps the token, to find and trust the coordinators that made it if it has lost
// track of them. It enrols again only if its certificate is too old to renew, or the federation was
// restored from a backup that does not have the node.
func Enrol(ctx context.Context, cfg Config, deps Deps, token *seal.Token) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if err := erasure.AllowNewNode(cfg.Dir, cfg.Name); err != nil {
		return err
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return err
	}
	return membership.Enrol(ctx, cfg.Name, token, deps.membership(cfg.Dir, box.Sub("identity")))
}

func (d Deps) membership(dir string, box *seal.Box) membership.Deps {
	return membership.Deps{Dir: dir, Box: box, Log: d.Log, Dial: d.Dial, Now: d.Now, Rand: d.Rand}
}
