package node

import (
	"context"
	"net/http"
	"sync/atomic"

	"choir.example/internal/reasons"
	"choir.example/node/inference"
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
//
// Enrol fails if no coordinator answers. AwaitEnrolment waits for one.
func Enrol(ctx context.Context, cfg Config, deps Deps, token *seal.Token) error {
	return enrol(ctx, cfg, deps, token, nil)
}

// AwaitEnrolment is Enrol for a node that may start before its coordinators. It waits until one
// answers, the token expires or ctx ends. Meanwhile Config.Health says that the node is alive, and
// why it is not ready.
func AwaitEnrolment(ctx context.Context, cfg Config, deps Deps, token *seal.Token) error {
	var reason atomic.Pointer[error]
	stop := func() {}
	defer func() { stop() }()
	return enrol(ctx, cfg, deps, token, func(why error) error {
		why = reasons.New(reasons.AwaitsEnrolment, why).Err()
		if reason.Swap(&why) != nil || cfg.Health == "" {
			return nil
		}
		mux := http.NewServeMux()
		mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
			inference.ReplyError(w, http.StatusServiceUnavailable, *reason.Load())
		})
		h, err := listenHealth(cfg.Health, mux)
		if err == nil {
			stop = h.start(deps.Log)
		}
		return err
	})
}

// enrol is Enrol with a function for membership.Deps.Waiting.
func enrol(
	ctx context.Context, cfg Config, deps Deps, token *seal.Token, waiting func(why error) error,
) error {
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
	with := deps.membership(cfg.Dir, box.Sub("identity"))
	with.Waiting = waiting
	return membership.Enrol(ctx, cfg.Name, token, with)
}

func (d Deps) membership(dir string, box *seal.Box) membership.Deps {
	return membership.Deps{Dir: dir, Box: box, Log: d.Log, Dial: d.Dial, Now: d.Now, Rand: d.Rand}
}
