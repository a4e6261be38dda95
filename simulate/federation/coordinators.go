package federation

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"choir.example/coordinator"
	"choir.example/internal/platform/randsource"
	"choir.example/privacy/seal"
)

// runningCoordinator is a coordinator that has been started.
type runningCoordinator struct {
	coordinatorSetup
	c      *coordinator.Coordinator
	cancel context.CancelFunc
}

// coordinatorSetup holds everything needed to start a coordinator, or to restart it after a kill.
// It must not reference the coordinator itself, so that a killed coordinator can be garbage
// collected.
type coordinatorSetup struct {
	config coordinator.Config
	deps   coordinator.Deps
	done   chan error // receives the result of Run
}

// certificateLifetime returns how long the certificates of coordinators and users are valid. A
// resumable experiment uses a short lifetime, because it saves its keys to disk.
func (f *Federation) certificateLifetime() time.Duration {
	if f.cfg.Deployed || f.cfg.Lasting == "" {
		return coordinator.CertificateLife
	}
	return 30 * 24 * time.Hour
}

// CoordinatorName returns the name of coordinator i, counted from 0.
func CoordinatorName(i int) string { return fmt.Sprintf("c%d", i+1) }

// coordinatorIdentity holds a coordinator's name, address and keys, which persist across restarts.
type coordinatorIdentity struct {
	Name, Address string // the address is empty before the first start
	Key           []byte // Ed25519 seed
	Chain         [][]byte
	IssuerKey     []byte // Ed25519 seed
	Issuer        []byte // issuer certificate
}

// newIdentity generates a coordinator's keys and certifies them with the root key.
func (f *Federation) newIdentity(name string) (*coordinatorIdentity, error) {
	cred, err := f.issueKey(seal.RoleCoordinator, name)
	if err != nil {
		return nil, err
	}
	key, err := seal.NewKey(randsource.Reader(f.ctx, name))
	if err != nil {
		return nil, err
	}
	issuer, err := f.authority.CertifyIssuer(name, key.Public().(ed25519.PublicKey), f.cfg.Now(),
		f.certificateLifetime())
	if err != nil {
		return nil, err
	}
	return &coordinatorIdentity{Name: name, Key: cred.Key.Seed(), Chain: cred.Chain,
		IssuerKey: key.Seed(), Issuer: issuer}, nil
}

// startCoordinators starts all coordinators. It opens all ports first, so that each coordinator can
// be given the addresses of the others.
func (f *Federation) startCoordinators() (err error) {
	var waiting []*runningCoordinator
	defer func() {
		// Close the ports of any coordinators that were prepared but never started.
		for _, m := range waiting {
			err = errors.Join(err, m.deps.Listener.Close())
		}
	}()
	for _, s := range f.identities {
		m, err := f.prepare(s)
		if err != nil {
			return err
		}
		f.voters = append(f.voters, coordinator.Voter{Name: s.Name, Address: s.Address, Chain: s.Chain})
		waiting = append(waiting, m)
	}
	for len(waiting) > 0 {
		m := waiting[0]
		m.config.Voters = f.voters
		if err := f.run(m); err != nil {
			return err
		}
		waiting = waiting[1:]
	}
	return nil
}

// listen opens a coordinator's port, reusing its previous address if it has one.
func (f *Federation) listen(s *coordinatorIdentity) (l net.Listener, err error) {
	if s.Address != "" {
		return f.cfg.Network.Relisten(s.Name, s.Address)
	}
	if l, err = f.cfg.Network.Listen(s.Name); err == nil {
		s.Address = l.Addr().String()
	}
	return l, err
}

// prepare opens a coordinator's port and sets up its configuration.
func (f *Federation) prepare(s *coordinatorIdentity) (*runningCoordinator, error) {
	l, err := f.listen(s)
	if err != nil {
		return nil, err
	}
	config := coordinator.DefaultConfig()
	config.Name, config.Cluster, config.Dir, config.Address = s.Name, f.cfg.Cluster,
		filepath.Join(f.cfg.Dir, s.Name), s.Address
	if f.cfg.BatchUpdates > 0 {
		config.BatchUpdates = f.cfg.BatchUpdates
	}
	if f.cfg.Heartbeat > 0 {
		config.Heartbeat = f.cfg.Heartbeat
	}
	return &runningCoordinator{coordinatorSetup: coordinatorSetup{config: config,
		deps: coordinator.Deps{
			Log: f.cfg.Log.With("coordinator", s.Name), Listener: l, Dial: f.cfg.Network.Dialer(s.Name),
			Now: f.cfg.Now, Rand: randsource.Reader(f.ctx, s.Name),
			Root: f.root, Credential: &seal.Credential{Chain: s.Chain, Key: ed25519.NewKeyFromSeed(s.Key)},
			Issuer:    &seal.Issuer{Certificate: s.Issuer, Key: ed25519.NewKeyFromSeed(s.IssuerKey)},
			Observe:   f.cfg.Coordinator,
			Algorithm: f.cfg.Algorithm, Available: f.cfg.Available, Trusted: f.cfg.Trusted,
		}}}, nil
}

// run opens a coordinator's directory and starts the coordinator.
func (f *Federation) run(m *runningCoordinator) (err error) {
	if m.c, err = coordinator.New(m.config, m.deps); err != nil {
		return err
	}
	var ctx context.Context
	ctx, m.cancel = context.WithCancel(f.ctx)
	m.done = make(chan error, 1)
	f.mu.Lock()
	f.running[m.config.Name] = m
	f.mu.Unlock()
	go func() {
		err := m.c.Run(ctx)
		if err != nil && f.isRunning(m) {
			f.fail(err)
		}
		m.done <- err
	}()
	return nil
}

// isRunning reports whether a coordinator should still be running.
func (f *Federation) isRunning(m *runningCoordinator) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ctx.Err() == nil && f.running[m.config.Name] == m
}

// Kill stops a coordinator abruptly, as a power cut would. Its directory is kept. Kill may be
// called from an observer.
func (f *Federation) Kill(name string) {
	f.mu.Lock()
	m := f.running[name]
	if m == nil { // the coordinator has already been killed
		f.mu.Unlock()
		return
	}
	delete(f.running, name)
	f.killed[name] = m.coordinatorSetup
	f.mu.Unlock()
	m.c.Kill()
	// Stop the coordinator's goroutines. After Kill, they can no longer have any effect outside the
	// coordinator.
	m.cancel()
}

// Restart starts a killed coordinator again from its directory, on the same address.
func (f *Federation) Restart(name string) error {
	f.mu.Lock()
	m, killed := f.killed[name]
	delete(f.killed, name)
	f.mu.Unlock()
	if !killed {
		return fmt.Errorf("cannot restart coordinator %s, because it has not been killed", name)
	}
	<-m.done // wait until the old instance has released its memory
	l, err := f.cfg.Network.Relisten(name, m.config.Address)
	if err != nil {
		return err
	}
	m.deps.Listener = l
	if err := f.run(&runningCoordinator{coordinatorSetup: coordinatorSetup{config: m.config,
		deps: m.deps}}); err != nil {
		return errors.Join(err, l.Close())
	}
	return nil
}
