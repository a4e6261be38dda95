package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/sockets"
	"choir.example/node/inference"
)

// ErrNotRunning means that no node is running in a directory.
var ErrNotRunning = errors.New("no node is running in this directory")

var errOlderNode = errors.New("the node is running an older version of choir; restart it with " +
	"this version")

// Controller sends commands to a running node.
type Controller struct {
	dir   string
	http  *http.Client
	table string // empty means the node's only table
}

// Control connects to the node that is running in a directory. If there is none, it returns
// ErrNotRunning, and the caller can open the store directly.
func Control(ctx context.Context, dir string) (*Controller, error) {
	c := &Controller{dir: dir}
	c.http = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dial(ctx) },
	}}
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	return c, conn.Close()
}

// dial connects to the control socket. It returns ErrNotRunning if the node is not running, and a
// different error if the node is unreachable.
func (c *Controller) dial(ctx context.Context) (net.Conn, error) {
	path := filepath.Join(c.dir, controlSocket)
	dir, short, err := shortPath(path)
	if err == nil {
		defer dir.Close()
		var d net.Dialer
		var conn net.Conn
		if conn, err = d.DialContext(ctx, "unix", short); err == nil {
			return conn, nil
		}
	}
	_, missing := os.Lstat(path) // on Windows, the dial error does not indicate a missing socket
	if errors.Is(err, os.ErrNotExist) || errors.Is(missing, os.ErrNotExist) || sockets.IsRefused(err) {
		return nil, fmt.Errorf("%s: %w", c.dir, ErrNotRunning)
	}
	return nil, fmt.Errorf("connect to the node in %s: %w", c.dir, err)
}

// call sends a request and decodes the reply into out.
func (c *Controller) call(ctx context.Context, method, path string, body io.Reader, out any) error {
	resp, err := c.send(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(out)
}

// send sends a request and returns the response if its status is 200 OK. Otherwise it returns the
// error from the response body.
func (c *Controller) send(
	ctx context.Context, method, path string, body io.Reader,
) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return nil, err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("send request to the node in %s: %w", c.dir, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	var errReply inference.ErrorReply
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&errReply); err != nil ||
		errReply.Error == "" {
		if resp.StatusCode == http.StatusNotFound {
			return nil, fmt.Errorf("the node in %s responded with %s: %w", c.dir, resp.Status, errOlderNode)
		}
		return nil, fmt.Errorf("the node in %s responded with %s", c.dir, resp.Status)
	}
	return nil, errReply.Err()
}

// Status returns the node's status.
func (c *Controller) Status(ctx context.Context) (*Status, error) {
	s := &Status{}
	return s, c.call(ctx, http.MethodGet, "/v1/status", nil, s)
}

// Schema returns the schema of the node's table, or nil if there is none.
func (c *Controller) Schema(ctx context.Context) (*schemas.Schema, error) {
	return c.schemaAt(ctx, "schema")
}

// SchemaToShare returns the schema without the rare and personal values that were learnt from
// imported rows.
func (c *Controller) SchemaToShare(ctx context.Context) (*schemas.Schema, error) {
	return c.grownSchemaAt(ctx, "schema-to-share")
}

// DeclaredSchema returns the schema without any values that were learnt from imported rows.
func (c *Controller) DeclaredSchema(ctx context.Context) (*schemas.Schema, error) {
	return c.grownSchemaAt(ctx, "declared-schema")
}

func (c *Controller) grownSchemaAt(ctx context.Context, command string) (*schemas.Schema, error) {
	s, err := c.schemaAt(ctx, command)
	if errors.Is(err, errOlderNode) { // an older node's schemas never contain learnt values
		return c.Schema(ctx)
	}
	return s, err
}

func (c *Controller) schemaAt(ctx context.Context, command string) (*schemas.Schema, error) {
	var raw json.RawMessage
	if err := c.call(ctx, http.MethodGet, c.path(command), nil, &raw); err != nil ||
		string(raw) == "null" {
		return nil, err
	}
	return schemas.ParseSchema(raw)
}

// Feedback sends the true outcome of a prediction to the node.
func (c *Controller) Feedback(
	ctx context.Context, f inference.Feedback,
) (*inference.FeedbackTaken, error) {
	body, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	taken := &inference.FeedbackTaken{}
	return taken, c.call(ctx, http.MethodPost, "/v1/feedback", bytes.NewReader(body), taken)
}
