package predictcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/localnode"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/node"
)

// serverFlag holds the flags for connecting to a node's prediction server.
type serverFlag struct {
	localnode.Flag
	URL   string `name:"url" help:"Address of the prediction server. Default: from the node's configuration." placeholder:"URL"`
	Token string `name:"token-file" help:"File with the bearer token. Default: http.token in the node's directory." placeholder:"FILE" type:"path"`
	CA    string `name:"ca" help:"PEM file with the certificate to trust for an https URL. Default: from the node's configuration." placeholder:"FILE" type:"path"`
}

// predictionClient is a client of the prediction server.
type predictionClient struct {
	url    string
	bearer string
	client *http.Client
}

// newClient creates a client from the flags and the node's configuration. A missing default token
// file is not an error, because the server may not require a token.
func (s serverFlag) newClient() (*predictionClient, error) {
	out := &predictionClient{url: strings.TrimRight(s.URL, "/"),
		client: &http.Client{Timeout: 30 * time.Second}}
	if u, err := url.Parse(out.url); s.URL != "" &&
		(err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		return nil, usererr.Usage(fmt.Sprintf("--url is %q; expected the address of a prediction server",
			s.URL), "use an address such as http://127.0.0.1:8080")
	}
	path, ca := s.Token, s.CA
	if s.URL == "" || path == "" {
		file, err := s.ReadConfig()
		switch {
		case err != nil && s.URL == "":
			return nil, err
		case err == nil && s.URL == "" && file.HTTP == "":
			return nil, usererr.WithHint(errors.New("the node has no prediction server"),
				"set http in the node's configuration, for example to 127.0.0.1:8080")
		case err == nil && s.URL == "":
			out.url = "http://" + file.HTTP
			if file.Certificate != "" {
				out.url = "https://" + file.HTTP
				ca = cmp.Or(ca, file.Certificate)
			}
		}
		if err == nil && path == "" {
			path = filepath.Join(file.Dir, "http.token")
		}
	}
	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			return nil, fmt.Errorf("read certificate: %w", err)
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s contains no PEM certificate", ca)
		}
		out.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool,
			MinVersion: tls.VersionTLS13}}
	}
	token, err := cli.ReadSecretLine("token file", path)
	if err == nil {
		out.bearer = token
	} else if s.Token != "" || !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return out, nil
}

// allowGeneration removes the time limit if a model's outputs are generated texts. They can take
// minutes, and the node has limits of its own.
func (s *predictionClient) allowGeneration(generates bool) {
	if generates {
		s.client.Timeout = 0
	}
}

// models returns the names of the models that the node serves.
func (s *predictionClient) models(ctx context.Context) ([]string, error) {
	var served struct{ Models []string }
	err := s.call(ctx, http.MethodGet, "/v2/models", nil, &served)
	return served.Models, err
}

// call sends `body` as a JSON request, and decodes the JSON response into the value `into`. Either
// may be nil.
func (s *predictionClient) call(ctx context.Context, method, path string, body, into any) error {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	reply, err := s.send(ctx, method, path, "application/json", text)
	if err != nil || into == nil {
		return err
	}
	if err := json.Unmarshal(reply, into); err != nil {
		return fmt.Errorf("the response from %s is not valid JSON: %w", s.url, err)
	}
	return nil
}

// send sends an HTTP request and returns the response body. The request's body may be nil, and
// `kind` is its content type.
func (s *predictionClient) send(
	ctx context.Context, method, path, kind string, body []byte,
) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("request to the node at %s: %w", s.url, err)
	}
	if body != nil {
		req.Header.Set("Content-Type", kind)
	}
	if s.bearer != "" {
		req.Header.Set("Authorization", "Bearer "+s.bearer)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, usererr.WithHint(noResponseError(err),
			"check that the node is running and that its configuration has this http address; if you "+
				"started it with choir up, change to that directory")
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 256<<20))
	if err != nil {
		return nil, noResponseError(err)
	}
	if resp.StatusCode/100 != 2 {
		return nil, serverError(resp.StatusCode, b)
	}
	return b, nil
}

// unreachableError indicates that the node is not listening or has closed the connection.
type unreachableError struct{ error }

func (e *unreachableError) Unwrap() error { return e.error }

// noResponseError wraps the error of a request that received no complete response.
func noResponseError(err error) error {
	err = fmt.Errorf("request to the node: %w", err)
	if errors.As(err, new(*net.OpError)) || errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) {
		return &unreachableError{err}
	}
	return err
}

// serverError converts the node's error response into an error with a hint.
func serverError(code int, body []byte) error {
	var lastReason node.ErrorReply
	if json.Unmarshal(body, &lastReason) != nil || lastReason.Error == "" {
		lastReason.Error = http.StatusText(code)
	}
	err := fmt.Errorf("the node responded: %w", lastReason.Err())
	if errors.Is(err, schemas.ErrNewID) {
		return usererr.WithHint(err, rowsfile.GrowthHint)
	}
	switch code {
	case http.StatusUnauthorized, http.StatusForbidden:
		return usererr.WithHint(err,
			"pass the node's token with --token-file; it is in http.token in the node's directory")
	case http.StatusNotFound:
		if errors.Is(err, node.ErrUnknownPrediction) {
			return usererr.WithHint(err, "pass the inputs again: choir feedback ID yes KEY=VALUE …")
		}
		return usererr.WithHint(&notFoundError{err},
			"run choir node status to list the node's models")
	}
	return err
}

// notFoundError indicates that the node responded with 404 Not Found.
type notFoundError struct{ error }

func (e *notFoundError) Unwrap() error { return e.error }
