package protocol

// Features of version 2.
const (
	// Jobs
	NodeRequirements Feature = V2 // jobs set their nodes' oldest version, and how many to wait for
	OpaqueSpecs      Feature = V2 // the receiver checks a job's schema and layers, not Apply
	ContinueFailed   Feature = V2 // failed jobs can continue, and keep their planned rounds
	EarlyStopping    Feature = V2 // patience, and releasing the best round
	RecurringJobs    Feature = V2 // jobs train again after each release
	WarmStart        Feature = V2 // jobs start from a release or a pushed model

	// Models and training
	AllLabelKinds   Feature = V2 // metrics and releases for classes, numbers and ids
	RichInputs      Feature = V2 // images; ids, texts, sequences and parts of times as columns
	Recommenders    Feature = V2 // models that rank ids, and negative sampling
	ExternalModels  Feature = V2 // models that a trainer program trains
	TrainingOptions Feature = V2 // logit adjustment, sparse updates and quantile regression
	OverflowCounts  Feature = V2 // updates count the coordinates outside the grid's range

	// Releases
	PredictionRules Feature = V2 // the job keys unseen, alert and unsure
	SmallVariants   Feature = V2 // pruned and distilled variants
	Rollouts        Feature = V2 // canaries, promotion and rollback

	// Privacy
	PrivacyBudgets Feature = V2 // DP-SGD; the log charges its rounds to each node's budget
	Officers       Feature = V2 // privacy officers sign decisions

	// Cluster
	Retention      Feature = V2 // old models, jobs and releases can be deleted
	CompactState   Feature = V2 // compressed snapshots, without the histograms of past rounds
	ReusableTokens Feature = V2 // one token admits several nodes
	Restores       Feature = V2 // a cluster can be restored from a backup
)

// Features of version 3.
const (
	// Jobs
	LargeJobs        Feature = V3 // schemas in blobs, and longer algorithm settings
	TunedDefaults    Feature = V3 // default models and settings that need this version
	MinGain          Feature = V3 // early stopping ignores gains below a threshold
	ServedBaselines  Feature = V3 // recurring jobs must beat the served release, whoever made it
	ExtendedAttempts Feature = V3 // attempts go on while nodes make progress

	// Models and training
	ExtendedColumns Feature = V3 // open categories, image columns and keys
	ExtendedLayers  Feature = V3 // frozen, scaled and multiplied layers, and more activations
	ModelOptions    Feature = V3 // the settings repeats, running, inputs and init
	Trees           Feature = V3 // boosted trees and imported forests
	ImportedModels  Feature = V3 // external models run in choir's layers, and so have variants
	TrainerExchange Feature = V3 // trainers get their own settings, and report their own metrics

	// Transport
	UpdateCodec      Feature = V3 // the adaptive codec, and updates with fewer bits
	DeltaDownloads   Feature = V3 // nodes download differences between shadow models
	ResumableUploads Feature = V3 // an interrupted upload goes on where it stopped

	// Privacy
	SecureAggregation Feature = V3 // masked updates and distributed noise
	PrivacyFilters    Feature = V3 // a Rényi filter enforces the cap; budgets may have a window
	ScopedApprovals   Feature = V3 // jobs declare what they read; approvals have limits
	ReleasePermits    Feature = V3 // a halted or unapproved job's model cannot be released
	Orders            Feature = V3 // signed orders to erase rows or recall a release
	Successions       Feature = V3 // a node withdraws, or takes over another's rows and budget

	// Audit log and cluster
	ProtocolRecords   Feature = V3 // the audit log records each adopted version
	Attribution       Feature = V3 // commands name the person who caused them
	ConsistencyProofs Feature = V3 // coordinators prove that the audit log has only grown
	RosterChain       Feature = V3 // nodes follow a signed chain of coordinator lists
	RestoredRollbacks Feature = V3 // rollbacks supersede releases that a restore has lost
	NodeReports       Feature = V3 // polls report a node's program and the releases it serves
)

// Features of version 4.
const (
	// Jobs
	Queries     Feature = V4 // federated analytics
	JobUpdates  Feature = V4 // a recurring job's specification can be replaced
	RunPlans    Feature = V4 // each run of a recurring job chooses its rows and its first model
	RunOutcomes Feature = V4 // the state keeps how runs end, and which nodes evaluated a release
	EndlessJobs Feature = V4 // limits on rounds hold for each run, and old attempts are dropped

	// Models and training
	TimeZones        Feature = V4 // time columns have a zone
	TextEncoders     Feature = V4 // pretrained encoders, and kept texts
	InlineHistories  Feature = V4 // recommenders whose rows hold their histories
	ImputationValues Feature = V4 // statistics hold a model's own values for missing inputs
	FormulaLayers    Feature = V4 // reductions, masks and elementwise functions
	CoarseHistograms Feature = V4 // trees send smaller histograms
	TreeEdits        Feature = V4 // nodes download edits of a model of trees
	PersonalModels   Feature = V4 // nodes adapt a release to their own rows
	WeightDigests    Feature = V4 // a model is identified by its weights, whatever its file

	// Evaluation
	Reviews           Feature = V4 // nodes compare candidates row by row, and check their columns
	PredictionGates   Feature = V4 // gates compare predictions, and a job may refuse a student
	MeanRatios        Feature = V4 // private jobs record mean prediction over mean label
	FineSquaredErrors Feature = V4 // evaluations carry the remainders of squared errors

	// Privacy
	FixedSets          Feature = V4 // masked jobs sum evaluations and statistics over fixed sets
	WeightShares       Feature = V4 // masked weights are coarse; groups record the largest share
	CalibratedClipping Feature = V4 // the setting privacy.clipping
	PrivateCodec       Feature = V4 // the codec rounds private updates finely
	NamedWriteOffs     Feature = V4 // a write-off names every node that may have paid
	ConfirmationGaps   Feature = V4 // confirmations of erasures say which rows may be out of reach

	// Cluster
	Measurements     Feature = V4 // commands carry the times and bytes of rounds
	NodeConditions   Feature = V4 // nodes report their condition, and only when it changes
	CoordinatorMoves Feature = V4 // a coordinator changes its address
)

// Features of version 5.
const (
	// Privacy
	TableHistory    Feature = V5 // the state keeps each table's plain reporters and fixed sets
	PrivateLineage  Feature = V5 // new private jobs keep apart from releases that are not private
	SwitchToMasking Feature = V5 // an update, or a pause, moves a plain job to more protection

	// Cluster
	ReasonCodes Feature = V5 // the log and the state keep a code beside the reason of a job
)
