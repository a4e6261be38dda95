package store

import (
	"choir.example/internal/platform/diskspace"
	"choir.example/node/store/internal/engine"
)

type (
	Part         = engine.Part
	Shares       = engine.Shares
	Meta         = engine.Meta
	Batch        = engine.Batch
	BlockVersion = engine.BlockVersion
	Import       = engine.Import
)

const (
	Train        = engine.Train
	Validation   = engine.Validation
	Held         = engine.Held
	FeedbackID   = engine.FeedbackID
	FileName     = engine.FileName
	KeysFileName = engine.KeysFileName
)

var (
	ErrDiskFull  = engine.ErrDiskFull
	ErrErased    = engine.ErrErased
	ErrNoSchema  = engine.ErrNoSchema
	ErrHoldsRows = engine.ErrHoldsRows
	ErrNotStored = engine.ErrNotStored
	ErrTooLarge  = engine.ErrTooLarge
)

func Parts() []Part { return engine.Parts() }

func DefaultShares() Shares { return engine.DefaultShares() }

func ParseShares(text string) (Shares, error) { return engine.ParseShares(text) }

func IsDiskFull(err error) bool { return diskspace.IsFull(err) }
