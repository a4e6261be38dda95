package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const labelDelay = 7 * 24 * time.Hour // as in schema.yaml

// A payment is a row of the node's table, without its outcome.
type payment struct {
	ID       string    `json:"order_id"`
	Time     time.Time `json:"time"`
	Customer string    `json:"customer"`
	Terminal string    `json:"terminal"`
	Amount   float64   `json:"amount"`
}

// An order is what the shop must remember to report an outcome days later.
type order struct {
	Payment    payment
	Score      score
	Chargeback bool
	Settled    bool // the node has the final outcome
}

// A shop keeps one file per order in dir. A real shop would use its database.
type shop struct {
	node node
	dir  string
}

// place accepts or holds an order. A retry repeats the first decision.
func (s shop) place(p payment) error {
	o, err := load(s.path(p.ID))
	if errors.Is(err, os.ErrNotExist) {
		o.Payment = p
		o.Score, err = s.node.score(p)
	}
	if err != nil {
		return err
	}
	if o.Payment != p {
		return fmt.Errorf("order %s already exists with other values", p.ID)
	}
	if err := s.node.store(p); err != nil {
		return err
	}
	if err := s.save(o); err != nil {
		return err
	}
	if o.Score.Alert {
		fmt.Printf("%s held: risk %.3f, reasons: %s\n", p.ID, o.Score.Probability,
			cmp.Or(strings.Join(o.Score.Reasons, ", "), "none"))
	} else {
		fmt.Printf("%s accepted: risk %.3f\n", p.ID, o.Score.Probability)
	}
	return nil
}

// chargeback saves the outcome before it reports it, so settle sends it if the node is down now.
func (s shop) chargeback(id string) error {
	o, err := load(s.path(id))
	if err != nil {
		return err
	}
	o.Chargeback, o.Settled = true, false
	if err := s.save(o); err != nil {
		return err
	}
	return s.report(o)
}

// settle reports the orders whose label delay has ended. The node never takes silence as "no
// chargeback", and it uses an early chargeback only once that is reported again.
func (s shop) settle(now time.Time) error {
	paths, err := filepath.Glob(filepath.Join(s.dir, "*.json"))
	if err != nil {
		return err
	}
	var errs []error // one bad order must not block the others
	for _, path := range paths {
		o, err := load(path)
		if err == nil && !o.Settled && now.Sub(o.Payment.Time) >= labelDelay {
			err = s.report(o)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (s shop) report(o order) error {
	status, err := s.node.feedback(o)
	if err != nil {
		return fmt.Errorf("report order %s: %w", o.Payment.ID, err)
	}
	fmt.Printf("%s chargeback=%t: %s\n", o.Payment.ID, o.Chargeback, status)
	o.Settled = status != waiting
	return s.save(o)
}

func (s shop) path(id string) string { return filepath.Join(s.dir, url.QueryEscape(id)+".json") }

func (s shop) save(o order) error {
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	path := s.path(o.Payment.ID)
	if err := os.WriteFile(path+".tmp", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

func load(path string) (o order, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return o, fmt.Errorf("load order: %w", err)
	}
	if err := json.Unmarshal(text, &o); err != nil {
		return o, fmt.Errorf("load %s: %w", path, err)
	}
	return o, nil
}
