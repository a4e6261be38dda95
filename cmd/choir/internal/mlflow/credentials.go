package mlflow

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// readLogin returns the MLflow user name and password. Each comes from its environment variable or,
// if that is unset, from ~/.mlflow/credentials. As in MLflow's client, an unreadable file is
// treated as empty.
func readLogin() (user, password string) {
	var text []byte
	home, err := os.UserHomeDir()
	if err == nil {
		text, _ = os.ReadFile(filepath.Join(home, ".mlflow", "credentials"))
	}
	stored := iniSection(string(text), "mlflow")
	get := func(name string) string { return cmp.Or(os.Getenv(name), stored[strings.ToLower(name)]) }
	return get("MLFLOW_TRACKING_USERNAME"), get("MLFLOW_TRACKING_PASSWORD")
}

// iniSection returns the single-line values of an INI section. It follows Python's configparser:
// keys are converted to lower case, comments occupy whole lines, and %% is an escaped %.
func iniSection(text, name string) map[string]string {
	values, inside := map[string]string{}, false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch at := strings.IndexAny(line, "=:"); {
		case strings.HasPrefix(line, "["):
			inside = strings.HasPrefix(line, "["+name+"]")
		// A comment line may also be stored as a key and value here. That is harmless, because no
		// caller looks up a key that starts with # or ;.
		case inside && at > 0:
			key := strings.ToLower(strings.TrimSpace(line[:at]))
			values[key] = strings.ReplaceAll(strings.TrimSpace(line[at+1:]), "%%", "%")
		}
	}
	return values
}

// tlsTransport returns a transport that uses the certificates named by MLflow's environment
// variables.
func tlsTransport() (http.RoundTripper, error) {
	const serverVariable, clientVariable = "MLFLOW_TRACKING_SERVER_CERT_PATH",
		"MLFLOW_TRACKING_CLIENT_CERT_PATH"
	server, client := os.Getenv(serverVariable), os.Getenv(clientVariable)
	config := &tls.Config{}
	if server != "" {
		roots, err := readRoots(server)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", serverVariable, err)
		}
		config.RootCAs = roots
	}
	if client != "" {
		pair, err := tls.LoadX509KeyPair(client, client)
		if err != nil {
			return nil, fmt.Errorf("%s: expected a PEM file with a certificate and its unencrypted key: %w",
				clientVariable, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = config
	return transport, nil
}

// readRoots reads the certificates in a PEM file, or in the files of a directory.
func readRoots(path string) (*x509.CertPool, error) {
	files := []string{path}
	entries, _ := os.ReadDir(path) // If path is a file, ReadDir fails and returns no entries.
	for _, entry := range entries {
		files = append(files, filepath.Join(path, entry.Name()))
	}
	roots, found := x509.NewCertPool(), false
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil && len(entries) == 0 {
			return nil, err
		}
		found = roots.AppendCertsFromPEM(text) || found
	}
	if !found {
		return nil, fmt.Errorf("%s has no PEM certificate", path)
	}
	return roots, nil
}
