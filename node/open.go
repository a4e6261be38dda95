package node

import (
	"crypto/sha256"
	"log/slog"
	"path/filepath"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/internal/telemetry/scrape"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/blobs"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/columncheck"
	"choir.example/node/internal/erasure"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/httptoken"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/livemetrics"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/membership"
	"choir.example/node/internal/orders"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/personalize"
	"choir.example/node/internal/recorder"
	"choir.example/node/internal/releases"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/silence"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/witness"
	"choir.example/node/internal/worker"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	"choir.example/privacy/seal"
)

// open opens the node's files and ports, and wires its components together. It opens the tables
// first, because their lock gives this process exclusive use of the directory.
func (n *Node) open(dataKey *seal.Box) (err error) {
	machine := n.deps.Now
	limits, err := n.cfg.budget()
	if err != nil {
		return err
	}
	if n.tables, err = openTables(n.cfg, dataKey, n.deps.Log); err != nil {
		return err
	}
	if err := erasure.FinishWipe(n.cfg.Dir, dataKey, n.tables, n.deps.Log); err != nil {
		return err
	}
	n.deps.Observe = n.countForWork(n.deps.Observe)
	if err := n.openClient(); err != nil {
		return err
	}
	if err := n.openWitness(); err != nil {
		return err
	}
	if err := n.openTrainer(dataKey, limits); err != nil {
		return err
	}
	if err := n.openOutbox(dataKey); err != nil {
		return err
	}
	if err := n.openOrders(); err != nil {
		return err
	}
	if err := n.openServer(limits); err != nil {
		return err
	}
	n.openReleases()
	if err := n.trainer.MigrateStates(n.releases.SavedModels()); err != nil {
		n.deps.Log.Warn("cannot migrate a trainer's state", "error", err) // its next use retries
	}
	n.connectWorker()
	n.connectAdapter()
	if err := n.openErasure(dataKey, machine); err != nil {
		return err
	}
	return n.openMonitoring()
}

// openTables opens a node's tables, and sets the node's rules for imports and backups.
func openTables(cfg Config, dataKey *seal.Box, log *slog.Logger) (*store.Tables, error) {
	tables, err := store.OpenTablesLogged(cfg.Dir, dataKey, log)
	if err != nil {
		return nil, err
	}
	tables.IgnoreSplitBy(cfg.Device)
	tables.SetOnlyEqualOverlaps(cfg.rules().ProtectsRows())
	tables.SetHTTPToken(func() string { return httptoken.Read(cfg.Dir) })
	return tables, nil
}

// openClient creates the client for calls to the coordinators. It first replaces deps.Now with a
// clock that is corrected if the machine's clock appears to be wrong.
func (n *Node) openClient() error {
	if err := n.id.OpenClock(n.cfg.Dir, n.box, n.deps.Now); err != nil {
		return err
	}
	if n.id.Clock.IsSuspect() {
		n.deps.Log.Warn("this machine's clock appears to be behind; using a later time instead",
			"clock", n.deps.Now(),
			"taken", n.id.Clock.Now())
	}
	n.deps.Now = n.id.Clock.Now
	bandwidth, err := transport.ParseBandwidth(n.cfg.Bandwidth)
	if err != nil {
		return err
	}
	n.client = transport.New(n.id, transport.Options{Log: n.deps.Log, Dial: n.deps.Dial,
		Now: n.deps.Now, Bandwidth: bandwidth, IgnoreSilence: !n.env.probeSilence,
		PlainPolls: !n.env.shortenTasks})
	n.member, err = membership.Open(n.id, n.client, n.deps.membership(n.cfg.Dir, n.box))
	return err
}

// openWitness loads the audit log heads that the node has seen.
func (n *Node) openWitness() error {
	n.witness = &witness.Witness{Log: n.deps.Log, Now: n.deps.Now, Roots: n.id.Roots.Lineage,
		Roster: n.id.Roster.Latest, ProveHead: n.client.ProveHead, IsRevoked: n.client.IsRevoked,
		Distrust: n.damageToTrust}
	return n.witness.Open(n.cfg.Dir)
}

// openOrders loads the erasure and recall orders that the node has verified.
func (n *Node) openOrders() error {
	n.orders = &orders.Follower{Node: n.id.Name, Key: n.id.Key, Log: n.deps.Log, Now: n.deps.Now,
		Roots: n.id.Roots.Lineage, Roster: n.id.Roster.Latest, Sync: n.client.SyncOrders,
		Committed: n.witness.Verify, Handlers: map[string]orders.Handler{}}

	n.tables.SetReceipts(n.orders.Receipts)
	return n.orders.Open(n.cfg.Dir, n.box)
}

// openTrainer opens the components needed for training: the privacy ledger, the strategies' state,
// the external trainers and the records of masked rounds.
func (n *Node) openTrainer(dataKey *seal.Box, limits examples.Budget) (err error) {
	w := &training.Trainer{
		Name: n.id.Name, Key: n.id.Public(), Policy: n.cfg.rules(), Now: n.deps.Now,
		Tables: n.tables, Examples: examples.NewPool(limits), Log: n.deps.Log,
		Rand: n.deps.Chance, Algorithm: n.deps.Algorithm, Host: n.env.host, Tensors: n.env.tensors,
		EpochClock: n.env.epochClock, Consent: n.cfg.consent(), Personalise: n.cfg.Personalise,
		CardSecret: sha256.Sum256(append([]byte("choir/scorecard/v1"), n.id.Key.Seed()...)),
	}
	n.trainer = w
	w.Examples.CatalogueBytes = n.tables.CatalogueBytes
	n.openEncoders(w.Examples)
	w.Encoders = n.encoders
	w.Columns = columncheck.Open(n.cfg.Dir, n.box, n.tables, n.withholdsFigures, n.deps.Log)
	if w.Ledger, err = budget.OpenLedger(n.cfg.Dir, n.box); err != nil {
		return err
	}
	w.Ledger.HoldIfLost(n.id.Name, n.id.Public(), dp.DayOf(n.deps.Now()),
		outbox.HasSentNoised(n.cfg.Dir))
	if !n.env.durable {
		if err := w.Ledger.DisableMirror(); err != nil {
			return err
		}
	}
	n.budget = newBudget(n.cfg, n.box, n.id, w.Ledger, n.tables, n.deps.Now)
	n.budget.sendClaim = n.sendClaim
	w.StrategyState, err = training.OpenStrategyState(filepath.Join(n.cfg.Dir, "carry"),
		dataKey.Sub("carry"))
	if err != nil {
		return err
	}
	if w.Programs, err = training.OpenPrograms(n.deps.Trainer, n.cfg.Dir); err != nil {
		return err
	}
	w.Records, err = masking.OpenRecords(n.cfg.Dir, dataKey.Sub(masking.Dir),
		n.id.Root.Subject.CommonName, n.env.durable)
	if err != nil {
		return err
	}
	w.Silence, err = silence.Open(n.cfg.Dir, n.box, w.Policy.Masks().On,
		n.env.durable && !n.cfg.Device)
	return err
}

func (n *Node) openOutbox(dataKey *seal.Box) (err error) {
	observe := n.deps.Observe
	n.outbox, err = outbox.Open(n.cfg.Dir, dataKey, n.env.durable, outbox.Deps{
		ID: n.id, Client: n.client, State: n.trainer.StrategyState, Metrics: n.metrics.updates,
		Log: n.deps.Log, Now: n.deps.Now,
		Observe: outbox.Observer{Sending: observe.Sending, Receipt: observe.Receipt,
			Refused: observe.Refused},
	})
	if err != nil {
		return err
	}
	n.trainer.Ledger.SentPlain = n.outbox.Journal.PlainJobs
	n.trainer.Ledger.AnsweredQueries = n.outbox.Journal.QueryNames
	return nil
}

// openServer opens the prediction server, if the node has one.
func (n *Node) openServer(limits examples.Budget) (err error) {
	n.recorder = recorder.New(n.logHeader, n.deps.Log)
	if n.cfg.HTTP == "" && !n.cfg.InProcess {
		return nil
	}
	logTo := n.recorder
	if n.cfg.Device { // it computes no live metrics
		logTo = nil
	}
	n.server, err = inference.New(n.cfg.server(), inference.Deps{Log: n.deps.Log, Now: n.deps.Now,
		Rand: n.deps.Rand, Tables: n.tables, Metrics: n.metrics.predictions, Shares: n.cfg.shares(),
		Replies: n.deps.Replies, Listener: n.deps.Listener, NeedKeys: n.cfg.rules().NeedsKeys(),
		HistoryRows:     n.trainer.Examples.HistoryRows,
		RememberedBytes: limits.RecentPredictionBytes(),
		RequestBytes:    limits.RequestBytes(),
		Personal:        n.personalModel, Encode: n.encoders.EncodeRows,
		TrainingSample: n.trainingSample, Histories: n.trainer.Examples.Histories, Recorder: logTo,
		Personalises: func(m *model.Model) bool { return n.adapter.Allows(m) },
		FixedMix:     n.cfg.Personalise != nil && !*n.cfg.Personalise})
	if err != nil {
		return err
	}
	n.trainer.Pause, n.trainer.Examples.Backlog.Pause = n.server.Pauser(), n.server.Pauser()
	n.tables.SetServed(n.servedSchemas)
	n.budget.restores.TokenAdopted = n.server.AcceptToken
	return nil
}

// openReleases creates the components that download, evaluate and recall releases for the
// prediction server.
func (n *Node) openReleases() {
	n.cache = blobs.NewCache(n.cfg.Dir, n.box, n.env.keepTransfers)
	n.evaluator = &acceptance.Evaluator{
		ServeWorse: n.cfg.ServeWorse, TrainLocal: n.cfg.Alone && n.server != nil,
		Server: n.server, Tables: n.tables, Examples: n.trainer.Examples, IsBusy: n.trainer.IsBusy,
		Log: n.deps.Log,
	}
	n.evaluator.Open(n.cfg.Dir, n.box)
	n.live = livemetrics.Open(n.cfg.Dir, n.box, livemetrics.Deps{Server: n.server,
		Evaluator: n.evaluator, Recorder: n.recorder, Encode: n.encoders.EncodeRows,
		Now: n.deps.Now, Log: n.deps.Log})
	n.evaluator.BeforeChange = n.live.Flush
	n.releases = releases.New(
		releases.Config{Dir: n.cfg.Dir, Variant: n.cfg.Variant, Models: n.cfg.models()},
		releases.Deps{
			Server: n.server, Client: n.client, Witness: n.witness, Recalls: n.orders.Recalls,
			Cache: n.cache, Trainer: n.trainer, Evaluator: n.evaluator,
			Paused: func() bool { return n.schedule.PauseReason() != "" }, MayReport: n.mayReportRelease,
			Log: n.deps.Log, Refusals: n.metrics.refusedReleases, Released: n.deps.Observe.Released,
			SetOutcomes: n.live.SetCanaryOutcomes, Silenced: n.silencesModel,
		})
	n.orders.Handlers[audit.OrderRecall] = n.releases.HandleRecall
}

// connectWorker wires together the components that process a task.
func (n *Node) connectWorker() {
	n.schedule = &schedule.Schedule{Hours: n.cfg.Hours, OnlyOnPower: n.cfg.OnlyOnPower,
		Now: n.deps.Now, Fork: n.witness.Fork, Damage: n.damageToTraining}
	n.terms.File = sealedfile.In(n.cfg.Dir, "terms", n.box)
	progress := &worker.Progress{}
	fetcher := &blobs.Fetcher{Cache: n.cache, Client: n.client, Releases: n.releases,
		Progress: progress, CheckSize: n.trainer.CheckFile, Log: n.deps.Log, KeepAll: n.env.keepAllBlobs}
	// Devices rarely take part in consecutive rounds, and simulated nodes share one process.
	if n.env.durable && !n.cfg.Device {
		fetcher.Reserve = n.trainer.Examples.ClaimSpare
	}
	n.trainer.IsKept = fetcher.Keeps
	n.worker = &worker.Worker{
		Trainer: n.trainer, Fetcher: fetcher, Outbox: n.outbox, Schedule: n.schedule,
		Progress: progress, Metrics: n.metrics.tasks, Log: n.deps.Log, Now: n.deps.Now,
		ReportUnfit: n.env.reportUnfit,
		ErrorSharing: worker.ErrorSharing{Share: n.deps.Trainer.ShareErrors,
			Allowed: n.mayReportDataMetrics},
		Observe: worker.Observer{Holding: n.deps.Observe.Holding, Masked: n.deps.Observe.Masked,
			Done: func(job *training.Spec) {
				n.endSilence(job)
				n.evaluator.RememberJob(job.WithoutBacktest(), job.Declared)
				if n.env.durable && !n.cfg.Device {
					n.terms.Note(job.JobSpec)
				}
			}},
	}
	n.sessions = masking.New(masking.Deps{
		Key: n.id.Key, Rand: n.deps.Rand, Log: n.deps.Log, Records: n.trainer.Records,
		Ended: n.worker.SessionEnded, Step: n.observeStep, Masked: n.observeMasked,
		Exchange: n.exchange, Committed: n.witness.Verify, Replacements: n.client.ListReplacements,
		IsDistant: n.client.IsDistant,
	})
	n.worker.Sessions, n.trainer.Sessions, n.trainer.Fetch = n.sessions, n.sessions, fetcher.Fetch
}

// connectAdapter creates the component that trains personal models, and subscribes it to release
// changes.
func (n *Node) connectAdapter() {
	n.adapter = personalize.New(
		personalize.Config{Dir: n.cfg.Dir, Personalise: n.cfg.Personalise,
			Protects: n.cfg.rules().Protects()},
		personalize.Deps{Server: n.server, Evaluator: n.evaluator, Schedule: n.schedule,
			Now: n.deps.Now, Log: n.deps.Log})
	n.evaluator.Personal, n.releases.Changed = n.adapter.Of, n.adapter.Prune
	n.evaluator.Personalises = n.adapter.AllowsBasis
}

// openErasure sets up the erasure and expiry of rows. It connects the eraser to every component
// that holds data derived from rows. `machine` returns the raw system time, whereas deps.Now may
// have been corrected.
func (n *Node) openErasure(dataKey *seal.Box, machine func() time.Time) error {
	n.eraser = &erasure.Eraser{Tables: n.tables, Server: n.server, Log: n.deps.Log, Now: n.deps.Now,
		Busy:      func() bool { return n.trainer.IsBusy() || n.sessions.HeldBytes("") > 0 },
		DropState: n.trainer.StrategyState.DropAll, DropPersonal: n.dropPersonal,
		TrainerData: n.trainer.Programs.MayReadOwnData(), FlushLog: n.recorder.Flush}
	n.erasures = &erasure.Queue{Config: n.cfg.Erasures, Rows: n.eraser, Log: n.deps.Log,
		Confirm: n.orders.Confirm}
	n.orders.Handlers[audit.OrderErase] = n.erasures.Enqueue
	if err := n.erasures.Open(n.cfg.Dir, n.box); err != nil {
		return err
	}
	if n.cfg.Device {
		n.orders.Handlers[audit.OrderErase] = n.erasures.Execute
		n.orders.Handlers[audit.OrderEraseDevice] = n.wipeHandler(dataKey)
		n.erasures.ConfirmFinished()
	}
	n.orders.Refetch(n.erasures.Has)
	n.erasures.Incomplete.Store(n.orders.Behind() != nil)
	n.orders.CaughtUp = n.erasures.Complete
	return n.tables.SetKeep(store.Keep{All: n.cfg.Keep, Tables: n.deps.KeepTables,
		Guests: n.cfg.KeepGuests, Now: n.deps.Now, Machine: machine})
}

// openMonitoring opens the ports for health and metrics.
func (n *Node) openMonitoring() (err error) {
	if n.cfg.Health != "" || n.cfg.Metrics != (scrape.Config{}) {
		n.metrics.observe(n)
	}
	if n.cfg.Health != "" {
		if n.health, err = n.newHealth(n.cfg.Health); err != nil {
			return err
		}
	}
	n.metricsServer, err = scrape.Listen(n.cfg.Metrics, n.metrics.registry, seal.ReadPrivate)
	return err
}
