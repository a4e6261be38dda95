package protocol

// Features of version 2.
const (
	// Jobs
	NodeRequirements Feature = V2 // jobs set a minimum node version and a number of nodes to wait for
	OpaqueSpecs      Feature = V2 // schema and layers are validated on submission, not by Apply
	ContinueFailed   Feature = V2 // failed jobs can resume and keep their planned rounds
	EarlyStopping    Feature = V2 // early stopping, and releasing the best round's model
	RecurringJobs    Feature = V2 // jobs retrain periodically
	WarmStart        Feature = V2 // jobs start from a release or a pushed model

	// Models and training
	AllLabelKinds   Feature = V2 // metrics and releases for classes, numbers and ids
	RichInputs      Feature = V2 // images, and id, text, sequence and time-part columns
	Recommenders    Feature = V2 // models that rank ids, and negative sampling
	ExternalModels  Feature = V2 // models that an external trainer trains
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
	LargeJobs        Feature = V3 // schemas stored as blobs, and longer algorithm settings
	TunedDefaults    Feature = V3 // tuned default models and settings
	MinGain          Feature = V3 // early stopping ignores gains below a threshold
	ServedBaselines  Feature = V3 // recurring jobs must beat the release in use, whoever made it
	ExtendedAttempts Feature = V3 // attempts continue while nodes make progress

	// Models and training
	ExtendedColumns Feature = V3 // categories that allow unlisted values, image columns and keys
	ExtendedLayers  Feature = V3 // frozen, scaled and multiplied layers, and more activations
	ModelOptions    Feature = V3 // the settings repeats, running, inputs and init
	Trees           Feature = V3 // boosted trees and imported forests
	ImportedModels  Feature = V3 // external models can run natively, and so have variants
	TrainerExchange Feature = V3 // trainers receive custom settings and report custom metrics

	// Transport
	UpdateCodec      Feature = V3 // the adaptive codec, and updates with fewer bits
	DeltaDownloads   Feature = V3 // nodes download quantised differences instead of whole models
	ResumableUploads Feature = V3 // an interrupted upload resumes where it stopped

	// Privacy
	SecureAggregation Feature = V3 // masked updates and distributed noise
	PrivacyFilters    Feature = V3 // Rényi DP accounting enforces the cap; jobs may have a window
	ScopedApprovals   Feature = V3 // jobs declare what they read; approvals have limits
	ReleasePermits    Feature = V3 // a halted or unapproved job's model cannot be released
	Orders            Feature = V3 // signed orders to erase rows or recall a release
	Successions       Feature = V3 // a node can withdraw, or take over another's rows and budget

	// Audit log and cluster
	ProtocolRecords   Feature = V3 // the audit log records each adopted version
	Attribution       Feature = V3 // commands record the person who issued them
	ConsistencyProofs Feature = V3 // coordinators prove that the audit log is append-only
	RosterChain       Feature = V3 // nodes follow a signed chain of coordinator lists
	RestoredRollbacks Feature = V3 // rollbacks supersede releases that were lost in a restore
	NodeReports       Feature = V3 // polls report a node's choir version and served releases
)

// Features of version 4.
const (
	// Jobs
	Queries     Feature = V4 // federated analytics
	JobUpdates  Feature = V4 // a recurring job's specification can be replaced
	RunPlans    Feature = V4 // each run of a recurring job chooses its rows and initial model
	RunOutcomes Feature = V4 // the state records run outcomes and which nodes evaluated a release
	EndlessJobs Feature = V4 // round limits apply per run, and old attempts are dropped

	// Models and training
	TimeZones        Feature = V4 // time columns have a time zone
	TextEncoders     Feature = V4 // pretrained text encoders, and stored raw texts
	InlineHistories  Feature = V4 // recommenders whose rows contain the item history
	ImputationValues Feature = V4 // statistics hold a model's fill values for missing inputs
	FormulaLayers    Feature = V4 // reductions, masks and elementwise functions
	CoarseHistograms Feature = V4 // trees send smaller histograms
	TreeEdits        Feature = V4 // nodes download tree models as incremental edits
	PersonalModels   Feature = V4 // nodes adapt a release to their own rows
	WeightDigests    Feature = V4 // a model is identified by its weights rather than its file

	// Evaluation
	Reviews           Feature = V4 // nodes compare candidates row by row, and validate their columns
	PredictionGates   Feature = V4 // quality gates compare predictions; a job can disable the student
	MeanRatios        Feature = V4 // private jobs record the ratio of mean prediction to mean label
	FineSquaredErrors Feature = V4 // evaluations send squared errors with extra precision

	// Privacy
	FixedSets Feature = V4 // masked jobs sum evaluations and statistics over fixed sets
	// masked weights are rounded; groups log their largest weight share
	WeightShares       Feature = V4
	CalibratedClipping Feature = V4 // the setting privacy.clipping
	PrivateCodec       Feature = V4 // the adaptive codec quantises private updates more finely
	NamedWriteOffs     Feature = V4 // after a restore, the log names each node charged for lost rounds
	ConfirmationGaps   Feature = V4 // erasure confirmations list rows that may not have been erased

	// Cluster
	Measurements     Feature = V4 // commands include the time and traffic of rounds
	NodeConditions   Feature = V4 // nodes report their health whenever it changes
	CoordinatorMoves Feature = V4 // a coordinator can change its address
)

// Features of version 5.
const (
	// Privacy
	// each table records its fixed sets and the nodes that sent unmasked data
	TableHistory    Feature = V5
	PrivateLineage  Feature = V5 // new private jobs do not build on non-private releases
	SwitchToMasking Feature = V5 // a job update or a pause can add protection to an unmasked job

	// Cluster
	ReasonCodes Feature = V5 // the log and the state store a code with each job's reason
)
