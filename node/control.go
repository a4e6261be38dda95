package node

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/predict/personal"
	"choir.example/node/internal/inference"
)

// controlSocket is the name of a Unix socket that only the node owner can open. A running node
// serves a JSON API over HTTP on it. Commands that modify data use the socket, because no other
// process may open the store while the node runs.
const controlSocket = "node.sock"

// control is the HTTP server on the control socket.
type control struct {
	listener net.Listener
	http     *http.Server
}

// startControl creates the control socket, replacing any stale socket left by a killed process.
// Replacing it is safe: only one process can open the node's store, and this process has done so.
// No other node can therefore be running in the directory.
func (n *Node) startControl() (*control, error) {
	path := filepath.Join(n.cfg.Dir, controlSocket)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("create control socket: %w", err)
	}
	dir, short, err := shortPath(path)
	if err != nil {
		return nil, fmt.Errorf("create control socket: %w", err)
	}
	defer dir.Close()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: short, Net: "unix"})
	if err == nil {
		// Stop l.Close from removing the socket file. The socket's path may go through the file
		// descriptor of `dir` (see shortPath), so the path can be invalid once `dir` is closed.
		l.SetUnlinkOnClose(false)
		err = osfile.Restrict(path)
	}
	if err != nil {
		return nil, fmt.Errorf("create control socket: %w", err)
	}
	return &control{listener: l,
		http: &http.Server{Handler: n.controlHandler(true), ReadHeaderTimeout: 5 * time.Second},
	}, nil
}

// shortPath returns an equivalent of path that fits the 107-byte limit on socket paths. A long path
// is shortened by going through the directory's file descriptor, so dir must stay open while the
// result is in use.
func shortPath(path string) (dir *os.File, short string, err error) {
	if dir, err = os.Open(filepath.Dir(path)); err != nil || len(path) < 100 {
		return dir, path, err
	}
	if runtime.GOOS == "windows" {
		return nil, "", errors.Join(dir.Close(),
			fmt.Errorf("the socket path %s is 100 bytes or longer; give the node a directory with a "+
				"shorter path", path))
	}
	return dir, fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), nil
}

// serve handles requests on the control socket until the returned function (`stop`) is called. If
// an import is running at that point, it gets a short time to finish. If it does not finish, it is
// rolled back.
func (c *control) serve(n *Node) (stop func()) {
	end := inference.StartHTTP(n.deps.Log, "control socket", c.http,
		func() error { return c.http.Serve(c.listener) })
	return func() {
		_ = os.Remove(filepath.Join(n.cfg.Dir, controlSocket))
		end()
	}
}

// controlHandler returns the handler of all commands.
func (n *Node) controlHandler(running bool) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", jsonHandler(func(r *http.Request) (any, error) {
		if r.URL.Query().Has("fresh") {
			if running {
				n.live.Hurry(r.Context())
			}
			_, _ = n.ReviewRestore(r.Context(), false) // after an error, the alert stays
		}
		if running {
			return n.runningStatus()
		}
		return n.Status()
	}))
	mux.HandleFunc("GET /v1/schema-changes", jsonHandler(n.handleSchemaChanges))
	mux.HandleFunc("POST /v1/feedback", jsonHandler(n.handleFeedback))
	mux.HandleFunc("POST /v1/leave", jsonHandler(n.handleLeave))
	mux.HandleFunc("POST /v1/budget/move", jsonHandler(n.handleMove))
	mux.HandleFunc("GET /v1/comparison", n.handleComparison)
	n.dataRoutes().serve(mux)
	n.serveRetention(mux)
	return mux
}

// Handler returns an HTTP handler for in-process use by the program that embeds the node. It serves
// GET /v1/status and, if Config.HTTP or Config.InProcess is set, the prediction API. It requires no
// token, so never expose it on a network port.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /v1/status", n.controlHandler(true))
	if n.server != nil {
		mux.Handle("/", n.server.Handler())
	}
	return inProcessHandler{mux, n}
}

// inProcessHandler also gives a replay the personal models of its own nodes. No route serves them.
type inProcessHandler struct {
	*http.ServeMux
	node *Node
}

// PersonalModel returns the personal model that the node's prediction server uses, or nil.
func (h inProcessHandler) PersonalModel(name string) *personal.Model {
	release, _ := h.node.server.Model(name)
	if release == nil {
		return nil
	}
	return h.node.adapter.Of(release)
}

func (n *Node) runningStatus() (*Status, error) {
	s, err := n.Status()
	if s != nil {
		s.Running = true
		if err := n.ready(); err != nil {
			s.NotReady = err.Error()
		}
	}
	return s, err
}

// jsonHandler returns a handler that replies with the result of f, or with its error.
func jsonHandler(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			replyError(w, err)
			return
		}
		inference.Reply(w, http.StatusOK, v)
	}
}

func replyError(w http.ResponseWriter, err error) {
	inference.Reply(w, http.StatusUnprocessableEntity, inference.NewCommandErrorReply(err))
}

// handleFeedback handles POST /v1/feedback.
func (n *Node) handleFeedback(r *http.Request) (any, error) {
	if n.server == nil {
		return nil, errors.New("this node does not serve predictions")
	}
	return n.server.TakeFeedback(r.Body)
}
