package httpapi

import (
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/faultcall"
)

// bodyRule is the kind of body that an operation accepts.
type bodyRule uint8

const (
	bodyNone bodyRule = iota
	bodyJSON
	bodyPayload
	bodyBatch
	bodySQS
)

// operation is one endpoint of the API. Its name is its label in metrics and the access log.
type operation struct {
	name         string
	method       string // "" for the operations that handle unrouted requests
	path         string
	public       bool             // needs no API key, and its headers, query and body are not validated
	cluster      bool             // concerns the cluster instead of a spool
	spools       bool             // lists or manages spools rather than their contents, so it also works on a suspended spool
	previews     bool             // changes nothing, although it is a POST that needs the admin scope
	discloses    bool             // reads payloads, so the audit log records it
	ownChecks    bool             // the handler itself checks the API key and validates the request
	documentKind fsm.DocumentKind // the kind of stored configuration that the operation concerns, if any: a channel, a connector or an API key
	scope        Scope
	orScope      Scope // another scope that is enough by itself
	headers      headerSet
	query        paramSet
	body         bodyRule
	lane         lane
	bodySettles  bool   // its body has only settlements, so it takes the memory of their lane
	command      fsm.Op // for an ack, nack or other settlement, the command to propose; all settlements share one handler
	run          func(*request) *problem
}

const (
	spoolsPath = "/v1/spools"
	spoolPath  = spoolsPath + "/:spool"
	queuePath  = spoolPath + "/queues/:queue"
	jobPath    = queuePath + "/jobs/:job"

	topicPath        = spoolPath + "/topics/:topic"
	subscriptionPath = topicPath + "/subscriptions/:queue"

	schedulePath = spoolPath + "/schedules/:schedule"

	clusterPath = "/v1/cluster"

	channelPath   = "/v1/channels"
	connectorPath = "/v1/connectors"
	keysPath      = "/v1/keys"
)

// operations lists every route.
var operations = []operation{
	{name: "spools_list", method: http.MethodGet, path: spoolsPath, spools: true, scope: ScopeAdmin, query: listParams | paramConsistency.bit(), run: listSpools},
	{name: "spool_create", method: http.MethodPut, path: spoolPath, spools: true, scope: ScopeAdmin, body: bodyJSON, run: createSpool},
	{name: "spool_get", method: http.MethodGet, path: spoolPath, spools: true, scope: ScopeRead, orScope: ScopeAdmin, query: paramConsistency.bit(), run: getSpool},
	{name: "spool_update", method: http.MethodPatch, path: spoolPath, spools: true, scope: ScopeAdmin, body: bodyJSON, run: updateSpool},
	{name: "spool_delete", method: http.MethodDelete, path: spoolPath, spools: true, scope: ScopeAdmin, query: paramMode.bit(), run: deleteSpool},
	{name: "spool_losses", method: http.MethodPost, path: spoolPath + "/losses", spools: true, previews: true, scope: ScopeAdmin, body: bodyJSON, run: spoolLosses},

	{name: "queue_create", method: http.MethodPut, path: queuePath, scope: ScopeAdmin, body: bodyJSON, run: createQueue},
	{name: "queue_get", method: http.MethodGet, path: queuePath, scope: ScopeRead, query: paramConsistency.bit(), run: getQueue},
	{name: "queue_update", method: http.MethodPatch, path: queuePath, scope: ScopeAdmin, query: paramUID.bit(), body: bodyJSON, run: updateQueue},
	{name: "queue_delete", method: http.MethodDelete, path: queuePath, scope: ScopeAdmin, query: paramMode.bit() | paramUID.bit(), run: deleteQueue},
	{name: "queue_losses", method: http.MethodPost, path: queuePath + "/losses", previews: true, scope: ScopeAdmin, body: bodyJSON, run: queueLosses},
	{name: "queues_list", method: http.MethodGet, path: spoolPath + "/queues", scope: ScopeRead, query: listParams | paramConsistency.bit(), run: listQueues},
	{name: "stats", method: http.MethodGet, path: spoolPath + "/stats", scope: ScopeRead, query: listParams | paramQueue.bit() | paramConsistency.bit(), run: readStats},
	{name: "troubles", method: http.MethodGet, path: spoolPath + "/troubles", spools: true, scope: ScopeRead, query: paramQueue.bit() | paramConsistency.bit(), run: listTroubles},
	{name: "history", method: http.MethodGet, path: spoolPath + "/history", scope: ScopeRead, query: paramQueue.bit() | paramPeriod.bit(), run: readHistory},
	{name: "tenants_list", method: http.MethodGet, path: queuePath + "/tenants", scope: ScopeRead,
		query: paramLimit.bit() | paramAfterTenant.bit() | paramOrder.bit() | paramTenant.bit() | paramConsistency.bit(), run: listTenants},
	{name: "messages_list", method: http.MethodGet, path: queuePath + "/messages", scope: ScopeRead,
		query: messageParams | reasonParams, run: listMessages},
	{name: "reasons_list", method: http.MethodGet, path: queuePath + "/reasons", scope: ScopeRead,
		query: paramState.bit() | paramTenant.bit() | reasonParams | paramConsistency.bit(), run: listReasons},
	{name: "messages_search", method: http.MethodPost, path: queuePath + "/search", discloses: true, scope: ScopeRead, query: messageParams, body: bodyJSON, run: searchMessages},

	{name: "messages_find", method: http.MethodGet, path: spoolPath + "/messages", scope: ScopeRead, headers: takesDedup, query: paramID.bit() | paramHandle.bit(), run: findMessages},
	{name: "messages_trail", method: http.MethodGet, path: spoolPath + "/trail", scope: ScopeRead, headers: takesDedup, query: paramID.bit() | paramHandle.bit(), run: findTrail},

	{name: "topic_create", method: http.MethodPut, path: topicPath, scope: ScopeAdmin, body: bodyJSON, run: createTopic},
	{name: "topic_get", method: http.MethodGet, path: topicPath, scope: ScopeRead, orScope: ScopeAdmin, query: paramConsistency.bit(), run: getTopic},
	{name: "topic_update", method: http.MethodPatch, path: topicPath, scope: ScopeAdmin, query: paramUID.bit(), body: bodyJSON, run: updateTopic},
	{name: "topic_delete", method: http.MethodDelete, path: topicPath, scope: ScopeAdmin, query: paramUID.bit(), run: deleteTopic},
	{name: "topic_losses", method: http.MethodPost, path: topicPath + "/losses", previews: true, scope: ScopeAdmin, body: bodyJSON, run: topicLosses},
	{name: "topics_list", method: http.MethodGet, path: spoolPath + "/topics", scope: ScopeRead,
		query: paramMatch.bit() | paramLimit.bit() | paramAfterTopic.bit() | paramConsistency.bit() | paramQueue.bit(), run: listTopics},
	{name: "topic_match", method: http.MethodPost, path: topicPath + "/match", scope: ScopeRead, body: bodyJSON, run: matchTopic},
	{name: "subscribe", method: http.MethodPut, path: subscriptionPath, scope: ScopeAdmin, body: bodyJSON, run: subscribe},
	{name: "unsubscribe", method: http.MethodDelete, path: subscriptionPath, scope: ScopeAdmin, run: unsubscribe},
	{name: "publish", method: http.MethodPost, path: topicPath + "/publish", scope: ScopeSend, headers: takesMessage, query: paramRepeatable.bit(), body: bodyPayload, run: send},
	{name: "publish_batch", method: http.MethodPost, path: topicPath + "/publish-batch", scope: ScopeSend, headers: takesIdempotencyKey, query: paramRepeatable.bit(), body: bodyBatch, run: sendBatch},

	{name: "schedule_put", method: http.MethodPut, path: schedulePath, scope: ScopeSchedule | ScopeSend, body: bodyJSON, run: putSchedule},
	{name: "schedule_get", method: http.MethodGet, path: schedulePath, scope: ScopeRead, orScope: ScopeSchedule, run: getSchedule},
	{name: "schedule_delete", method: http.MethodDelete, path: schedulePath, scope: ScopeSchedule, run: deleteSchedule},
	{name: "schedule_pause", method: http.MethodPost, path: schedulePath + "/pause", scope: ScopeSchedule, run: setSchedulePaused(true)},
	{name: "schedule_resume", method: http.MethodPost, path: schedulePath + "/resume", scope: ScopeSchedule, run: setSchedulePaused(false)},
	{name: "schedule_ticks", method: http.MethodPost, path: spoolPath + "/ticks", previews: true, scope: ScopeSchedule, body: bodyJSON, run: previewTicks},
	{name: "schedules_list", method: http.MethodGet, path: spoolPath + "/schedules", scope: ScopeRead, orScope: ScopeSchedule, query: pageParams, run: listSchedules},
	{name: "schedules_find", method: http.MethodGet, path: spoolPath + "/find-schedules", scope: ScopeRead, orScope: ScopeSchedule,
		query: pageParams | paramPrefix.bit() | paramTenant.bit(), run: findSchedules},

	{name: "job_put", method: http.MethodPut, path: jobPath, scope: ScopeReceive, body: bodyJSON, run: putJob},
	{name: "job_get", method: http.MethodGet, path: jobPath, scope: ScopeRead, orScope: ScopeReceive, run: getJob},
	{name: "job_stop", method: http.MethodDelete, path: jobPath, scope: ScopeReceive, run: stopJob},
	{name: "jobs_list", method: http.MethodGet, path: queuePath + "/jobs", scope: ScopeRead, run: listJobs},

	{name: "send", method: http.MethodPost, path: queuePath + "/send", scope: ScopeSend, headers: takesMessage, query: paramHandle.bit() | paramRepeatable.bit(), body: bodyPayload, run: send},
	{name: "receive", method: http.MethodPost, path: queuePath + "/recv", scope: ScopeReceive, query: paramWait.bit() | receiveOptions, run: receive},
	{name: "ack", method: http.MethodPost, path: spoolPath + "/ack", scope: ScopeReceive, headers: takesLease, query: paramRepeatable.bit(), lane: laneSettlements, command: fsm.OpAck, run: settle},
	{name: "nack", method: http.MethodPost, path: spoolPath + "/nack", scope: ScopeReceive, headers: takesLease | takesDelay | takesReason, query: paramRepeatable.bit(), lane: laneSettlements, command: fsm.OpNack, run: settle},
	{name: "release", method: http.MethodPost, path: spoolPath + "/release", scope: ScopeReceive, headers: takesLease | takesDelay, query: paramRepeatable.bit(), lane: laneSettlements, command: fsm.OpRelease, run: settle},
	{name: "postpone", method: http.MethodPost, path: spoolPath + "/postpone", scope: ScopeReceive, headers: takesLease | takesDelay | takesReason, query: paramRepeatable.bit(), lane: laneSettlements, command: fsm.OpRelease, run: settle},
	{name: "take_back", method: http.MethodPost, path: spoolPath + "/take-back", scope: ScopeReceive, headers: takesHandle | takesDelay, lane: laneSettlements, command: fsm.OpRelease, run: settle},
	{name: "fail", method: http.MethodPost, path: spoolPath + "/fail", scope: ScopeReceive, headers: takesLease | takesReason, query: paramRepeatable.bit(), lane: laneSettlements, command: fsm.OpFail, run: settle},
	{name: "discard", method: http.MethodPost, path: spoolPath + "/discard", scope: ScopeReceive, headers: takesLease | takesHandle, query: paramRepeatable.bit(), lane: laneSettlements, command: fsm.OpDiscard, run: settle},
	{name: "renew", method: http.MethodPost, path: spoolPath + "/renew", scope: ScopeReceive, headers: takesLease, query: paramLease.bit(), lane: laneSettlements, command: fsm.OpRenew, run: settle},
	{name: "recover", method: http.MethodPost, path: spoolPath + "/recover", scope: ScopeReceive, headers: takesHandle | takesDelay, query: paramRestartRetention.bit(), lane: laneSettlements, command: fsm.OpRecover, run: settle},
	{name: "run_now", method: http.MethodPost, path: spoolPath + "/run-now", scope: ScopeReceive, headers: takesHandle, lane: laneSettlements, command: fsm.OpRecover, run: settle},
	{name: "inspect", method: http.MethodPost, path: spoolPath + "/inspect", discloses: true, scope: ScopeReceive, orScope: ScopePeek, headers: takesHandle, query: paramConsistency.bit(), run: inspect},
	{name: "preview", method: http.MethodPost, path: spoolPath + "/preview", discloses: true, scope: ScopeReceive, orScope: ScopePeek, headers: takesHandle, query: paramConsistency.bit(), run: inspect},
	{name: "ack_and_send", method: http.MethodPost, path: spoolPath + "/ack-and-send", scope: ScopeSend | ScopeReceive,
		headers: takesLease | takesTarget | takesMessage, query: paramHandle.bit() | paramRepeatable.bit(), body: bodyPayload, lane: laneAckAndSend, run: ackAndSend},

	{name: "send_and_wait", method: http.MethodPost, path: queuePath + "/send-and-wait", scope: ScopeSend, headers: takesMessage,
		query: paramWait.bit() | paramRepeatable.bit(), body: bodyPayload, run: sendAndWait},
	{name: "progress", method: http.MethodPost, path: spoolPath + "/progress", scope: ScopeReceive, headers: takesLease,
		body: bodyPayload, lane: laneAckAndSend, command: fsm.OpReport, run: settle},
	{name: "ack_with_result", method: http.MethodPost, path: spoolPath + "/ack-with-result", scope: ScopeReceive, headers: takesLease,
		query: paramRepeatable.bit(), body: bodyPayload, lane: laneAckAndSend, command: fsm.OpAck, run: settle},
	{name: "wait", method: http.MethodPost, path: spoolPath + "/wait", scope: ScopeSend, orScope: ScopeReceive | ScopePeek,
		query: paramWait.bit() | paramUntil.bit(), body: bodyBatch, run: waitForResults},
	{name: "cancel", method: http.MethodPost, path: spoolPath + "/cancel", scope: ScopeReceive, orScope: ScopeSend, query: paramReference.bit(), run: cancelMessage},
	{name: "results_list", method: http.MethodGet, path: queuePath + "/results", scope: ScopeRead,
		query: paramStage.bit() | paramTenant.bit() | paramGroup.bit() | paramLimit.bit() | paramAfterResult.bit() | paramConsistency.bit(), run: listResults},

	{name: "send_batch", method: http.MethodPost, path: queuePath + "/send-batch", scope: ScopeSend, headers: takesIdempotencyKey, query: paramHandle.bit() | paramRepeatable.bit(), body: bodyBatch, run: sendBatch},
	{name: "receive_batch", method: http.MethodPost, path: queuePath + "/recv-batch", scope: ScopeReceive, query: paramMax.bit() | paramWait.bit() | receiveOptions | paramPerGroup.bit() | paramLeasesOnly.bit(),
		body: bodyBatch, bodySettles: true, run: receiveBatch},
	{name: "settle_batch", method: http.MethodPost, path: spoolPath + "/settle-batch", scope: ScopeReceive, query: paramRepeatable.bit(), body: bodyBatch, lane: laneSettlements, run: settleBatch},
	{name: "ack_and_send_batch", method: http.MethodPost, path: spoolPath + "/ack-and-send-batch", scope: ScopeSend | ScopeReceive,
		headers: takesTarget | takesIdempotencyKey, query: paramRepeatable.bit(), body: bodyBatch, lane: laneAckAndSend, run: ackAndSendBatch},

	{name: "cluster_overview", method: http.MethodGet, path: clusterPath, cluster: true, scope: ScopeAdmin, run: clusterOverview},
	{name: "cluster_remove", method: http.MethodDelete, path: clusterPath + "/nodes/:node", cluster: true, scope: ScopeAdmin, query: paramInstance.bit(), run: removeNode},
	{name: "cluster_transfer", method: http.MethodPost, path: clusterPath + "/transfer", cluster: true, scope: ScopeAdmin, query: paramTo.bit(), run: transferLeadership},
	{name: "cluster_finish_upgrade", method: http.MethodPost, path: clusterPath + "/finish-upgrade", cluster: true, scope: ScopeAdmin, run: finishUpgrade},
	{name: "cluster_backup", method: http.MethodGet, path: clusterPath + "/backup", discloses: true, cluster: true, scope: ScopeAdmin, orScope: ScopeBackup, run: backup},
	{name: "cluster_backup_confirm", method: http.MethodPost, path: clusterPath + "/backup/confirm", cluster: true, scope: ScopeAdmin, orScope: ScopeBackup, run: confirmBackup},

	{name: "features", method: http.MethodGet, path: "/v1/features", ownChecks: true, run: listFeatures},

	{name: "key_get", method: http.MethodGet, path: "/v1/key", documentKind: fsm.APIKeyDocument, ownChecks: true, run: showKey},
	{name: "key_sqs", method: http.MethodGet, path: "/v1/key/sqs", documentKind: fsm.APIKeyDocument, ownChecks: true, run: showSQSCredential},
	{name: "keys_list", method: http.MethodGet, path: keysPath, documentKind: fsm.APIKeyDocument, scope: ScopeAdmin, run: listKeys},
	{name: "key_put", method: http.MethodPut, path: keysPath + "/:key", documentKind: fsm.APIKeyDocument, scope: ScopeAdmin, body: bodyJSON, run: putKey},
	{name: "key_delete", method: http.MethodDelete, path: keysPath + "/:key", documentKind: fsm.APIKeyDocument, scope: ScopeAdmin, run: deleteKey},

	{name: "channel_put", method: http.MethodPut, path: channelPath + "/:channel", documentKind: fsm.ChannelDocument, scope: ScopeAdmin, body: bodyJSON, run: putDocument},
	{name: "channel_get", method: http.MethodGet, path: channelPath + "/:channel", documentKind: fsm.ChannelDocument, scope: ScopeAdmin, run: getDocument},
	{name: "channel_delete", method: http.MethodDelete, path: channelPath + "/:channel", documentKind: fsm.ChannelDocument, scope: ScopeAdmin, run: deleteDocument},
	{name: "channel_losses", method: http.MethodPost, path: channelPath + "/:channel/losses", documentKind: fsm.ChannelDocument, previews: true, scope: ScopeAdmin,
		body: bodyJSON, run: channelLosses},
	{name: "channels_list", method: http.MethodGet, path: channelPath, documentKind: fsm.ChannelDocument, scope: ScopeAdmin, query: pageParams, run: listDocuments},
	{name: "channel_status", method: http.MethodGet, path: channelPath + "/:channel/status", documentKind: fsm.ChannelDocument, scope: ScopeAdmin, run: channelStatus},
	{name: "channel_replay", method: http.MethodPost, path: channelPath + "/:channel/replay", documentKind: fsm.ChannelDocument, scope: ScopeAdmin, run: replayChannel},
	{name: "deliver", method: http.MethodPost, path: channelPath + "/:channel/deliver", documentKind: fsm.ChannelDocument, ownChecks: true, scope: ScopeSend, body: bodyPayload, run: deliver},
	{name: "connector_put", method: http.MethodPut, path: connectorPath + "/:connector", documentKind: fsm.ConnectorDocument, scope: ScopeAdmin, body: bodyJSON, run: putDocument},
	{name: "connector_get", method: http.MethodGet, path: connectorPath + "/:connector", documentKind: fsm.ConnectorDocument, scope: ScopeAdmin, run: getDocument},
	{name: "connector_delete", method: http.MethodDelete, path: connectorPath + "/:connector", documentKind: fsm.ConnectorDocument, scope: ScopeAdmin, run: deleteDocument},
	{name: "connectors_list", method: http.MethodGet, path: connectorPath, documentKind: fsm.ConnectorDocument, scope: ScopeAdmin, query: pageParams, run: listDocuments},

	{name: "health", method: http.MethodGet, path: "/healthz", public: true, run: health},
	{name: "ready", method: http.MethodGet, path: "/readyz", public: true, run: ready},
	{name: "metrics", method: http.MethodGet, path: "/metrics", public: true, run: serveMetrics},
	{name: "openapi", method: http.MethodGet, path: "/openapi.yaml", public: true, run: openAPI},
}

// Route identifies an operation of the API.
type Route struct {
	Name   string // the label in metrics and the access log
	Method string
	Path   string // A segment such as :queue matches any value.
}

// Routes returns the operations under /v1.
func Routes() (routes []Route) {
	for _, op := range operations {
		if strings.HasPrefix(op.path, "/v1/") {
			routes = append(routes, Route{op.name, op.method, op.path})
		}
	}
	return routes
}

// These operations handle requests that match no route.
var (
	opOptions          = operation{name: "options", run: options}
	opNotFound         = operation{name: "not_found", run: notFound}
	opMethodNotAllowed = operation{name: "method_not_allowed", run: methodNotAllowed}
)

// register builds the router. Every path with GET also supports HEAD, and every path supports
// OPTIONS.
func (s *Server) register() {
	e := echo.New()
	e.HTTPErrorHandler = func(err error, ec echo.Context) {
		op := &opNotFound
		if err == echo.ErrMethodNotAllowed {
			op = &opMethodNotAllowed
		} else if call, ok := faultcall.Of(ec.Request()); ok {
			op = faultOperations[call.Action]
		}
		_ = s.serve(op, ec)
	}
	handle := func(method, path string, op *operation) {
		e.Add(method, path, func(ec echo.Context) error { return s.serve(op, ec) })
	}
	s.allow = make(map[string]string)
	for i := range operations {
		op := &operations[i]
		handle(op.method, op.path, op)
		if _, known := s.allow[op.path]; !known {
			handle(http.MethodOptions, op.path, &opOptions)
		}
		s.allow[op.path] += op.method + ", "
		if op.method == http.MethodGet {
			handle(http.MethodHead, op.path, op)
			s.allow[op.path] += http.MethodHead + ", "
		}
	}
	for path := range s.allow {
		s.allow[path] += http.MethodOptions
	}
	if s.profiler != nil {
		s.metrics.add(&opProfile)
		handle(http.MethodGet, profilingPath+"*", &opProfile)
		handle(http.MethodOptions, profilingPath+"*", &opOptions)
		s.allow[profilingPath+"*"] = "GET, OPTIONS"
	}
	s.echo = e
}

// options responds to an OPTIONS request. Like the handlers notFound and methodNotAllowed, it requires an
// API key for a path under /v1.
func options(c *request) *problem {
	if p := c.authorizeUnderV1(); p != nil {
		return p
	}
	c.set(echo.HeaderAllow, c.s.allow[c.ec.Path()])
	c.respond(http.StatusNoContent)
	return nil
}

func notFound(c *request) *problem {
	if p := c.authorizeUnderV1(); p != nil {
		return p
	}
	// This context serves only to look up a route. It has no request, and no handler runs.
	probe := c.s.echo.NewContext(nil, nil)
	c.s.echo.Router().Find(c.r.Method, "/v1"+echo.GetPath(c.r), probe)
	if c.s.allow[probe.Path()] != "" {
		return problemPathWithoutPrefix
	}
	return problemPathNotFound
}

func methodNotAllowed(c *request) *problem {
	delete(c.w.Header(), echo.HeaderAllow) // The router's own header lists the methods in a different order.
	if p := c.authorizeUnderV1(); p != nil {
		return p
	}
	c.set(echo.HeaderAllow, c.s.allow[c.ec.Path()])
	return problemMethod
}

func (c *request) authorizeUnderV1() *problem {
	if path := c.r.URL.Path; path == "/v1" || strings.HasPrefix(path, "/v1/") {
		return c.authorize(0)
	}
	return nil
}
