package version

// The settings that each minor version has removed; see EtcdMinor.Removed.

var removedIn35 = map[string]string{
	"debug":              "log-level",
	"log-output":         "log-outputs",
	"log-package-levels": "log-level",

	"experimental-backend-bbolt-freelist-type": "backend-bbolt-freelist-type",
	"next-cluster-version-compatible":          "",
}

var removedIn36 = map[string]string{
	"enable-v2":                "",
	"experimental-enable-v2v3": "",
	"proxy":                    "",
	"proxy-dial-timeout":       "",
	"proxy-failure-wait":       "",
	"proxy-read-timeout":       "",
	"proxy-refresh-interval":   "",
	"proxy-write-timeout":      "",
}

var removedIn37 = map[string]string{
	"discovery":       "discovery-endpoints, or nothing once the member has started",
	"discovery-proxy": "",
	"experimental-peer-skip-client-san-verification": "skip-client-san-verification under peer-transport-security; as a flag, --peer-skip-client-san-verification",
	"experimental-snapshot-catch-up-entries":         "snapshot-catchup-entries",
	"experimental-compact-hash-check-enabled":        "feature-gates: CompactHashCheck=true",
	"experimental-enable-lease-checkpoint":           "feature-gates: LeaseCheckpoint=true",
	"experimental-enable-lease-checkpoint-persist":   "feature-gates: LeaseCheckpointPersist=true",
	"experimental-initial-corrupt-check":             "feature-gates: InitialCorruptCheck=true",
	"experimental-stop-grpc-service-on-defrag":       "feature-gates: StopGRPCServiceOnDefrag=true",
	"experimental-txn-mode-write-with-shared-buffer": "feature-gates: TxnModeWriteWithSharedBuffer=true",

	"experimental-bootstrap-defrag-threshold-megabytes": "bootstrap-defrag-threshold-megabytes",
	"experimental-compact-hash-check-time":              "compact-hash-check-time",
	"experimental-compaction-batch-limit":               "compaction-batch-limit",
	"experimental-compaction-sleep-interval":            "compaction-sleep-interval",
	"experimental-corrupt-check-time":                   "corrupt-check-time",
	"experimental-distributed-tracing-address":          "distributed-tracing-address",
	"experimental-distributed-tracing-instance-id":      "distributed-tracing-instance-id",
	"experimental-distributed-tracing-sampling-rate":    "distributed-tracing-sampling-rate",
	"experimental-distributed-tracing-service-name":     "distributed-tracing-service-name",
	"experimental-downgrade-check-time":                 "downgrade-check-time",
	"experimental-enable-distributed-tracing":           "enable-distributed-tracing",
	"experimental-memory-mlock":                         "memory-mlock",
	"experimental-snapshot-catchup-entries":             "snapshot-catchup-entries",
	"experimental-warning-apply-duration":               "warning-apply-duration",
	"experimental-warning-unary-request-duration":       "warning-unary-request-duration",
	"experimental-watch-progress-notify-interval":       "watch-progress-notify-interval",
}
