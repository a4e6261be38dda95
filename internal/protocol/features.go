package protocol

// Features of version 2.
const (
	// Jobs
	NodeRequirements Feature = V2 // jobs can require a minimum node version and node count
	// OpaqueSpecs means that a job's schema and layers are validated when the job is submitted, and
	// no longer when a coordinator applies the Raft log.
	OpaqueSpecs Feature = V2
	// ContinueFailed lets an operator continue a failed job without raising its planned number of
	// rounds.
	ContinueFailed Feature = V2
	EarlyStopping  Feature = V2 // early stopping, and releasing the best round's model
	RecurringJobs  Feature = V2 // jobs retrain periodically
	WarmStart      Feature = V2 // jobs start from a release or a pushed model

	// Models and training
	//
	// AllLabelKinds adds metrics and releases for models that predict a category, a number or an
	// id.
	AllLabelKinds Feature = V2
	// OverflowCounts makes each update report how many of its values were clamped to the range of
	// the quantisation grid.
	OverflowCounts Feature = V2

	// Releases
	//
	// PredictionRules adds the job settings "unseen", "alert" and "unsure". They control how
	// predictions handle unknown input values, when they raise an alert, and when the model
	// abstains.
	PredictionRules Feature = V2
	SmallVariants   Feature = V2 // pruned and distilled variants
	Rollouts        Feature = V2 // canaries, promotion and rollback

	// Privacy
	//
	// PrivacyBudgets adds differentially private training (DP-SGD). The privacy cost of each round
	// is recorded in the log and charged to the nodes' budgets.
	PrivacyBudgets Feature = V2
	Officers       Feature = V2 // privacy officers sign decisions

	// Cluster
	Retention Feature = V2 // old models, jobs and releases can be deleted
	// CompactState compresses snapshots of the coordinators' state, and drops the evaluation
	// histograms of past rounds from that state.
	CompactState   Feature = V2
	ReusableTokens Feature = V2 // ReusableTokens lets several nodes join with the same join token.
	Restores       Feature = V2 // a cluster can be restored from a backup
)

// Features of version 3.
const (
	// Jobs
	//
	// LargeJobs stores a large schema as a separate blob, and raises the size limit of a job's
	// algorithm settings.
	LargeJobs Feature = V3
	// MinGain lets early stopping ignore improvements that are smaller than a threshold.
	MinGain Feature = V3
	// ServedBaselines makes a recurring job compare its new model with the release in use, even if
	// that release did not come from this job.
	ServedBaselines Feature = V3
	// ExtendedAttempts lets an attempt run longer than its usual duration while nodes are still
	// making progress.
	ExtendedAttempts Feature = V3

	// Models and training
	//
	// ImportedModels lets choir itself run an external model that has been imported. Such a model
	// can therefore have variants, such as int8.
	ImportedModels  Feature = V3
	TrainerExchange Feature = V3 // trainers receive custom settings and report custom metrics

	// Transport
	//
	// UpdateCodec adds the adaptive codec for compressing updates, and allows fewer bits per value.
	UpdateCodec    Feature = V3
	DeltaDownloads Feature = V3 // nodes download quantised differences instead of whole models

	// Privacy
	SecureAggregation Feature = V3 // masked updates and distributed noise
	// PrivacyFilters enforces the privacy officer's limit on epsilon with Rényi DP accounting. It
	// also lets a private job read only the rows of the most recent days.
	PrivacyFilters Feature = V3
	// ScopedApprovals makes a job declare the table and columns that it reads. It also lets an
	// officer limit an approval, for example with an end date.
	ScopedApprovals Feature = V3
	ReleasePermits  Feature = V3 // a halted or unapproved job's model cannot be released
	Orders          Feature = V3 // signed orders to erase rows or recall a release
	// Successions lets a node withdraw from the federation, or take over the rows and the privacy
	// budget of another node.
	Successions Feature = V3

	// Audit log and cluster
	//
	// ProtocolRecords adds a record to the audit log whenever the federation switches to a newer
	// protocol version.
	ProtocolRecords Feature = V3
	Attribution     Feature = V3 // Attribution records, in a Raft command, the person who issued it.
	// RosterChain lets nodes learn of changes to the coordinators through a chain of signed
	// rosters.
	RosterChain Feature = V3
	// RestoredRollbacks allows rolling back from a release that the coordinators no longer have.
	// Nodes may still serve such a release after the coordinators are restored from a backup.
	RestoredRollbacks Feature = V3
)

// Features of version 4.
const (
	// Jobs
	Queries    Feature = V4 // federated analytics
	JobUpdates Feature = V4 // a recurring job's specification can be replaced
	RunPlans   Feature = V4 // each run of a recurring job chooses its rows and initial model
	// RunOutcomes makes the coordinators record how each run ended and which nodes evaluated each
	// release.
	RunOutcomes Feature = V4
	// EndlessJobs lets a recurring job run indefinitely. The maximum number of rounds applies to
	// each run separately, and the records of old attempts are dropped.
	EndlessJobs Feature = V4

	// Models and training
	PersonalModels Feature = V4 // nodes adapt a release to their own rows
	WeightDigests  Feature = V4 // a model is identified by its weights rather than its file

	// Evaluation
	//
	// Reviews makes nodes compare the candidate models of a recurring job row by row, and validate
	// the columns of their data.
	Reviews Feature = V4
	// PredictionGates makes quality gates compare a variant's predictions with those of the float32
	// model. It also lets a job omit the student variant.
	PredictionGates   Feature = V4
	MeanRatios        Feature = V4 // private jobs record the ratio of mean prediction to mean label
	FineSquaredErrors Feature = V4 // evaluations send squared errors with extra precision

	// Privacy
	//
	// FixedSets makes a masked job always sum evaluations and statistics over the same sets of
	// nodes.
	FixedSets Feature = V4
	// WeightShares rounds the nodes' weights in a masked sum. For each group of nodes, it also
	// records the largest fraction of the sum that can come from a single node.
	WeightShares Feature = V4
	// NamedWriteOffs applies when a restore from backup has lost rounds of a private job. The audit
	// log then lists each node whose privacy budget is charged for those rounds.
	NamedWriteOffs   Feature = V4
	ConfirmationGaps Feature = V4 // erasure confirmations list rows that may not have been erased

	// Cluster
	//
	// Measurements records the duration and the network traffic of rounds in the Raft log.
	Measurements     Feature = V4
	CoordinatorMoves Feature = V4 // a coordinator can change its address
)

// Features of version 5.
const (
	// Jobs
	//
	// TableSettings stores, with a job, the parts of its table's schema that the job's schema omits.
	TableSettings Feature = V5
	// ValueProposals lets nodes propose new categories and items for the schema of a plain job.
	ValueProposals Feature = V5
	// Parties makes a job's first round wait for a given number of nodes.
	Parties Feature = V5
	// FirstRunRetries repeats a run early if too few nodes evaluated a job's first model.
	FirstRunRetries Feature = V5
	// Devices adds devices as members, and jobs with `population: devices`.
	Devices Feature = V5

	// Models and training
	//
	// LossNearChance chooses a job's best round by its loss while no AUC is clearly above 0.5.
	LossNearChance Feature = V5

	// Evaluation
	//
	// BaselineMetrics records, with each release, the metrics of a baseline on the same rows and the
	// job's backtest.
	BaselineMetrics Feature = V5

	// Privacy
	//
	// TableHistory makes the coordinators record two things for each table: the fixed sets that its
	// masked jobs use, and the nodes that have sent unmasked data from it.
	TableHistory   Feature = V5
	PrivateLineage Feature = V5 // new private jobs do not build on non-private releases
	// SwitchToMasking lets a job update turn on secure aggregation for an unmasked job. It also
	// lets a job be paused because its job file now asks for stronger privacy protection.
	SwitchToMasking Feature = V5

	// Cluster
	//
	// ReasonCodes stores a machine-readable code with the message that explains a job's state.
	ReasonCodes Feature = V5
)

// Features of version 6.
const (
	// Models and training
	//
	// UnlistedLabels makes evaluations count rows with an unlisted class or item as misses.
	UnlistedLabels Feature = V6
	// Scorecards compares a release with each node's own baselines, and adds verdicts to backtests.
	Scorecards Feature = V6
	// RunHistory keeps a summary of each run of a job.
	RunHistory Feature = V6
	// Routines adds the job keys at and keep_releases.
	Routines Feature = V6

	// Privacy
	//
	// DeviceOrders adds erasure orders that destroy all rows of one device.
	DeviceOrders Feature = V6
	// MoveReceipts keeps a moved node outstanding for its successor's erasure orders until it has
	// signed the destruction of its rows.
	MoveReceipts Feature = V6
	// KeyReplacements gives a moved node's successor its place in fixed sets and in peers' pins.
	KeyReplacements Feature = V6
	// LaterHolders makes a restored node inherit the erasure orders of all nodes that held its rows.
	LaterHolders Feature = V6
	// UnverifiedErasures lets an officer close an erasure order for a node that cannot confirm it.
	UnverifiedErasures Feature = V6
	// SkippedTables makes erasure confirmations name the tables that describe no customers.
	SkippedTables Feature = V6
	// DeviceCaps makes devices enforce the officer's cap on their own ledgers. Under a cap, a new job
	// that trusts the coordinators needs approval.
	DeviceCaps Feature = V6
)

// Features of version 7.
const (
	// JoinAddresses lets a machine correct the address in its pending request to become a
	// coordinator.
	JoinAddresses Feature = V7
	// JobKeys stores with each job the keys that its file set, so that an update can tell a removed
	// key from one that was never set.
	JobKeys Feature = V7
	// SurplusFromFloor stops keep_releases from keeping releases for nodes before version 6.
	SurplusFromFloor Feature = V7
	// OwnBacktests lets a job's first run start with a backtest on each node's newest rows.
	OwnBacktests Feature = V7
	// BacktestUpdates applies a job update that changes only the backtest.
	BacktestUpdates Feature = V7
	// TimeColumns adds the column keys counter and timeOfDay.
	TimeColumns Feature = V7
	// CancelledLines lets a schema with totals have cancelled columns, and those have noneOf.
	CancelledLines Feature = V7
	// CountedLines adds the column key count.
	CountedLines Feature = V7
	// DeepImages adds the column key bits.
	DeepImages Feature = V7
	// CellRules adds the schema keys percent, foldIds and guests.
	CellRules Feature = V7
	// Restarts lets a job update start a run with new statistics. A restart or a change of a job's
	// table settings also invites the nodes that have declined the job.
	Restarts Feature = V7
	// ReleaseGate holds a job's model if it is clearly worse than the served release or the baseline.
	// Nodes evaluate a served model that reads more than the job's schema has.
	ReleaseGate Feature = V7
	// TrainerCode lets a job, its terms and its models name the code of their external trainer.
	TrainerCode Feature = V7
	// TrainerEvaluations lets the evaluation of a trainer's own data omit its accuracy or loss, or
	// have a loss above 64.
	TrainerEvaluations Feature = V7
	// Differences lets a masked network stop early and release without complete fixed sets.
	Differences Feature = V7
	// AlertCodes lets masked nodes report their alerts as codes, and end a table's silence.
	AlertCodes Feature = V7
	// LocalNodes records the nodes in a coordinator's own directory, which hide no other node.
	LocalNodes Feature = V7
	// RestoredTokens makes a restore from backup revoke the tokens that could still admit a machine.
	RestoredTokens Feature = V7
)

// Features of version 8.
const (
	// LeaderDecisions makes the leader decide when a job stops early and what it releases. The log
	// records these decisions, and no coordinator computes them again.
	LeaderDecisions Feature = V8
	// SurplusFromSeven stops keep_releases from keeping releases for nodes of version 6.
	SurplusFromSeven Feature = V8
	// DistantNodes saves a node with a long round trip two of a masked round's three exchanges. The
	// leader publishes the next round's groups early, and the node may send its unmask reply with
	// its update. If that attempt fails, the round is skipped.
	DistantNodes Feature = V8
	// RoundProtocols records for each round the protocol version that all of its nodes support.
	RoundProtocols Feature = V8
	// Tiles rounds, masks and sums updates tile by tile; see package tiles. All of a round's nodes
	// must support it.
	Tiles Feature = V8
	// DerivedShadows lets the leader store only the difference to a shadow model, and not its file.
	DerivedShadows Feature = V8
)
