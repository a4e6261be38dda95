// Package mobile is a whole node for an app. It opens no listener, and has only types that gomobile
// can bind: configurations, rows and answers are strings of JSON. cmd/libchoir offers it to C.
//
//	config := `{"name": "till-7", "dir": "/data/choir", "paused": true}`
//	err := mobile.Enrol(config, token) // once
//	n, err := mobile.Open(config)
//	err = n.TrainNow()
//	answer, err := n.Predict("purchase", `{"pages": 14}`)
//
// Everything is safe for concurrent use. docs/how-to/embed.md lists the keys of the configuration.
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
	// ErrNotEnrolled says that Open found no enrolled node in the directory.
	ErrNotEnrolled = node.ErrNotEnrolled
	// ErrClosed says that a node was closed, or never opened.
	ErrClosed = errors.New("the node is not open")
)

const enrolTimeout = time.Minute

// enrolling keeps two threads from making different keys in one directory.
var enrolling sync.Mutex

// Enrol makes the node a member of the token's federation. It needs the network, gives up after a
// minute, and may be repeated.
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

// Node is a running node. Open makes one.
type Node struct {
	handler http.Handler
	stop    context.CancelFunc
	ended   chan struct{} // closed when Run has returned
	err     error         // of Run; read it after ended

	mu   sync.RWMutex // calls share it, Close takes it; guards the field below
	node *node.Node   // nil unless open
}

// Open starts an enrolled node in the background. It needs no network: when it returns, the
// releases that the node has stored answer predictions.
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

// Close waits for calls under way, stops the node and releases its directory. An update that has no
// receipt yet is sent after the next Open.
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

// withNode calls f if the node runs, and keeps it open meanwhile.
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

// SetSchema makes the table that a schema names, or lets its schema grow. The schema has the keys
// of a schema file, as JSON. To set the same one again changes nothing.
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

// Pause stops training, also one under way, until TrainNow or Resume. All else goes on. See
// node.Node.Pause.
func (n *Node) Pause() error { return n.apply((*node.Node).Pause) }

// TrainNow says that the device is ready. The node tells the coordinators at once, and takes tasks
// whatever its hours say, until Pause or Resume.
func (n *Node) TrainNow() error { return n.apply((*node.Node).TrainNow) }

// Resume ends Pause and TrainNow: the node trains within its hours.
func (n *Node) Resume() error { return n.apply((*node.Node).Resume) }

func (n *Node) apply(action func(*node.Node)) error {
	return n.withNode(func(inner *node.Node) error { action(inner); return nil })
}
