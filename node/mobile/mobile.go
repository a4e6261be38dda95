// Package mobile embeds a complete node in an app. The node opens no listening ports. The API uses
// only types that gomobile can bind, so configurations, rows and predictions are passed as JSON
// strings. cmd/libchoir exposes the same API to C.
//
//	config := `{"name": "till-7", "dir": "/data/choir", "paused": true}`
//	err := mobile.Enrol(config, token) // once
//	n, err := mobile.Open(config)
//	err = n.TrainNow()
//	prediction, err := n.Predict("purchase", `{"pages": 14}`)
//
// All functions and methods are safe for concurrent use. docs/how-to/embed.md lists the
// configuration keys.
package mobile

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node"
	"choir.example/privacy/seal"
)

var (
	// ErrNotEnrolled is returned by Open if the directory does not contain an enrolled node.
	ErrNotEnrolled = node.ErrNotEnrolled
	// ErrClosed is returned if a node has been closed or was never opened.
	ErrClosed = errors.New("the node is not open")
)

const enrolTimeout = time.Minute

// enrolling serialises calls to Enrol. Concurrent calls could otherwise generate different keys in
// the same directory.
var enrolling sync.Mutex

// Enrol adds the node to the token's federation. It requires network access, times out after one
// minute, and can be retried.
func Enrol(config, token string) error {
	s, err := parseSettings(config)
	if err != nil {
		return err
	}
	t, err := seal.ParseToken(token)
	if err != nil {
		return err
	}
	enrolling.Lock()
	defer enrolling.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), enrolTimeout)
	defer cancel()
	return node.Enrol(ctx, s.config(), s.deps(), t)
}

// Node is a running node. Create one with Open.
type Node struct {
	handler http.Handler
	stop    context.CancelFunc
	ended   chan struct{} // closed when Run has returned
	err     error         // result of Run; valid once the `ended` channel is closed

	// mu guards the `node` field. Close takes the write lock, and all other methods take the read
	// lock.
	mu   sync.RWMutex
	node *node.Node // nil after Close, or if the Node was not created by Open
}

// Open starts an enrolled node in the background. It does not need network access. As soon as it
// returns, the node serves predictions from its stored releases.
func Open(config string) (*Node, error) {
	s, err := parseSettings(config)
	if err != nil {
		return nil, err
	}
	started, cfg, deps := make(chan struct{}), s.config(), s.deps()
	deps.Observe.Started = func() { close(started) }
	inner, err := node.New(cfg, deps)
	if err != nil {
		return nil, err
	}
	if s.Memory != "" {
		debug.SetMemoryLimit(cfg.SoftLimit())
	}
	if s.Paused {
		inner.Pause()
	}
	ctx, stop := context.WithCancel(context.Background())
	n := &Node{node: inner, handler: inner.Handler(), stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(n.ended)
		n.err = inner.Run(ctx)
	}()
	select {
	case <-started:
		return n, nil
	case <-n.ended:
		return nil, n.Close()
	}
}

// Close waits for calls in progress, stops the node and unlocks its directory. If no coordinator
// has sent a receipt for an update yet, the node sends that update again after the next Open.
func (n *Node) Close() error {
	if n == nil {
		return ErrClosed
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	inner := n.node
	if inner == nil {
		return ErrClosed
	}
	n.node = nil
	n.stop()
	<-n.ended
	return errors.Join(n.err, inner.Close())
}

// withNode calls f if the node is running, and prevents Close until f returns.
func (n *Node) withNode(f func(*node.Node) error) error {
	if n == nil {
		return ErrClosed
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.node == nil {
		return ErrClosed
	}
	select {
	case <-n.ended:
		return fmt.Errorf("the node has stopped; close it and open it again: %w", n.err)
	default:
		return f(n.node)
	}
}

// SetSchema creates the table named in a schema, or extends that table's schema. The schema is a
// JSON object with the same keys as a schema file. Setting the same schema again has no effect.
func (n *Node) SetSchema(schema string) error {
	return n.withNode(func(inner *node.Node) error {
		s := &schemas.Schema{}
		if err := decode(schema, s); err != nil {
			return fmt.Errorf("schema: %w", err)
		}
		s.Complete()
		if err := s.Validate(); err != nil {
			return err
		}
		_, err := inner.Tables().SetSchema(s.Name, s)
		return err
	})
}

// Pause stops training, including a task in progress, until TrainNow or Resume is called.
// Everything else keeps running. See node.Node.Pause.
func (n *Node) Pause() error { return n.apply((*node.Node).Pause) }

// TrainNow marks the device as ready to train. The node notifies the coordinators immediately, and
// accepts tasks regardless of its training hours until Pause or Resume is called.
func (n *Node) TrainNow() error { return n.apply((*node.Node).TrainNow) }

// Resume cancels the effect of Pause or TrainNow, so the node trains during its configured hours
// again.
func (n *Node) Resume() error { return n.apply((*node.Node).Resume) }

func (n *Node) apply(action func(*node.Node)) error {
	return n.withNode(func(inner *node.Node) error { action(inner); return nil })
}
