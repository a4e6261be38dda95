//go:build linux

package live_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
)

// proxySite is a site whose coordinators have their addresses at one port of a proxy.
type proxySite struct {
	*site
	front   string            // where the proxy listens
	listens map[string]string // where each coordinator listens
	command []string          // starts the proxy
}

// newProxySite gives c1 the proxy's IP address. The site's programs trust the proxy's certificate.
func newProxySite(t testing.TB) *proxySite {
	s := &proxySite{site: newSite(t), front: freeport.Address(t), listens: map[string]string{}}
	for _, name := range coordinators {
		s.listens[name] = freeport.Address(t)
		file := s.path(name + ".yaml")
		write(t, file, read(t, file)+"\nlisten: "+s.listens[name]+"\n")
	}
	s.setAddress("c1", s.front)
	s.writeProxyCertificate()
	s.wrapBinary("exec " + choir + ` "$@"`)
	return s
}

// newNamedProxySite gives the coordinators the names c1.example, c2.example and c3.example. Only
// the site's programs see these names, in a mount namespace with its own /etc/hosts.
func newNamedProxySite(t testing.TB) *proxySite {
	if out, err := exec.Command("unshare", "-rm", "true").CombinedOutput(); err != nil {
		tier.Unsupported(t, "needs user namespaces: %v: %s", err, out)
	}
	s := newProxySite(t)
	_, port, _ := net.SplitHostPort(s.front)
	for _, name := range coordinators {
		s.setAddress(name, name+".example:"+port)
	}
	write(t, s.path("hosts"), "127.0.0.1 localhost c1.example c2.example c3.example\n")
	s.wrapBinary(`exec unshare -rm sh -c 'mount --bind hosts /etc/hosts && exec "$0" "$@"' ` +
		choir + ` "$@"`)
	return s
}

func (s *proxySite) setAddress(coordinator, address string) {
	file := s.path(coordinator + ".yaml")
	write(s.t, file, addressLine.ReplaceAllString(read(s.t, file), "address: "+address))
}

// wrapBinary makes the site run a shell command in place of choir.
func (s *proxySite) wrapBinary(command string) {
	s.binary = s.path("wrapper")
	write(s.t, s.binary, "#!/bin/sh\nexport SSL_CERT_FILE=trusted.pem\n"+command+"\n")
	if err := os.Chmod(s.binary, 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// writeProxyCertificate writes a self-signed certificate to trusted.pem, and with its key to
// proxy.pem.
func (s *proxySite) writeProxyCertificate() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		s.t.Fatal(err)
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		DNSNames:    []string{"c1.example", "c2.example", "c3.example"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	template.Subject.CommonName = "proxy"
	cert, errCert := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	secret, errKey := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(errCert, errKey); err != nil {
		s.t.Fatal(err)
	}
	public := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
	private := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
	write(s.t, s.path("trusted.pem"), public)
	write(s.t, s.path("proxy.pem"), public+private)
}

// configure copies a file of deploy/proxy, with the site's addresses and the given replacements.
func (s *proxySite) configure(file string, edits ...string) string {
	text := strings.NewReplacer(edits...).Replace(read(s.t, "../deploy/proxy/"+file))
	pairs := []string{"bind :443", "bind " + s.front, "listen 443", "listen " + s.front,
		"/etc/choir", s.dir}
	for i, name := range coordinators {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:7101", i+1), s.listens[name])
	}
	write(s.t, s.path(file), strings.NewReplacer(pairs...).Replace(text))
	return s.path(file)
}

func (s *proxySite) startHAProxy(file string, edits ...string) {
	s.command = []string{"haproxy", "-db", "-f", s.configure(file, edits...)}
	s.startProxy()
}

func (s *proxySite) startNginx(edits ...string) {
	main := "daemon off; master_process off; pid nginx.pid; events {}\nhttp { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		main += kind + "_temp_path temporary;\n"
	}
	write(s.t, s.path("main.conf"), main+"include "+s.configure("nginx.conf", edits...)+"; }\n")
	s.command = []string{"nginx", "-e", "stderr", "-p", s.dir, "-c", "main.conf"}
	s.startProxy()
}

func (s *proxySite) startProxy() {
	s.procs["proxy"] = spawn(s.t, "proxy", s.dir, os.Environ(), s.command...)
	eventually(s.t, tier.Timeout, "the proxy listens", func() error {
		if !s.procs["proxy"].running() {
			return errEnded
		}
		conn, err := net.Dial("tcp", s.front)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
