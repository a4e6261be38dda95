package node

import (
	"context"
	"net/http"
	"sync/atomic"

	"choir.example/internal/reasons"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/membership"
	"choir.example/node/internal/silence"
	"choir.example/privacy/seal"
)

// Enrol adds the node to the federation that issued the token. It generates a key, proves
// possession of the key and saves the resulting certificate. It is safe to call Enrol again with
// the same token. Until a call has succeeded, the token and the node's name may also be changed.
// All calls use the same key.
//
// If the node is already enrolled, Enrol saves the token. A node that has lost contact with its
// coordinators can use the token to find and trust the coordinators that issued it. The node enrols
// again in only two cases: its certificate is too old to renew, or the federation was restored from
// a backup that does not include the node.
//
// Enrol fails if no coordinator responds. Use AwaitEnrolment to wait for one.
func Enrol(ctx context.Context, cfg Config, deps Deps, token *seal.Token) error {
	return enrol(ctx, cfg, deps, token, nil)
}

// AwaitEnrolment is like Enrol, but for a node that may start before its coordinators. It waits
// until a coordinator responds, the token expires or ctx is cancelled. While it waits, the health
// server at Config.Health reports that the node is alive, and why it is not ready.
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

// enrol implements Enrol and AwaitEnrolment. The optional `waiting` callback is called before each
// retry, with the reason for the retry. See membership.Deps.Waiting.
func enrol(
	ctx context.Context, cfg Config, deps Deps, token *seal.Token, waiting func(why error) error,
) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if m, _ := ReadMove(cfg.Dir); m.IsOutgoing() {
		return m.Err()
	}
	if err := erasure.AllowNewNode(cfg.Dir, cfg.Name); err != nil {
		return err
	}
	box, err := deps.dataKey(cfg.Dir)
	if err != nil {
		return err
	}
	if !sealedfile.MirroredIn(cfg.Dir, identity.File, nil).Exists() {
		if err := silence.Create(cfg.Dir, box.Sub("identity")); err != nil {
			return err
		}
	}
	with := deps.membership(cfg.Dir, box.Sub("identity"))
	with.Waiting = waiting
	return membership.Enrol(ctx, cfg.Name, token, with)
}

func (d Deps) membership(dir string, box *seal.Box) membership.Deps {
	return membership.Deps{Dir: dir, Box: box, Log: d.Log, Dial: d.Dial, Now: d.Now, Rand: d.Rand}
}
