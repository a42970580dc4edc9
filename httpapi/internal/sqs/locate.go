package sqs

import (
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

// locate sets the call's spool and its queue or topic, and checks that the caller may use them.
func (c *Call) locate() *wire.Error {
	c.Spool = fsm.DefaultSpool
	if own := c.Caller.Spools; len(own) > 0 && !slices.Contains(own, c.Spool) {
		c.Spool = own[0]
	}
	var err *wire.Error
	switch r := &c.Request; c.Action.subject {
	case byURL:
		err = c.locateURL()
	case byName, noQueue:
		err = c.locateName()
	case byARN:
		err = c.locateARN(r.SourceArn)
	case byTask:
		err = c.locateTask()
	case byTopicName:
		err = c.locateTopicName()
	case byTopicARN, byResourceARN:
		err = c.locateTopic()
	case bySubscriptionARN:
		err = c.locateSubscription()
	}
	switch {
	case err != nil:
		return err
	case c.Caller.Spools != nil && !slices.Contains(c.Caller.Spools, c.Spool):
		return errForeignSpool
	}
	return c.checkReach()
}

// checkReach checks that the caller may use the call's queue and topic.
func (c *Call) checkReach() *wire.Error {
	if err := c.Guard.Permits(c.Queue, c.Topic); err != nil {
		return wire.Unavailable(fsm.CauseOf(err))
	}
	return nil
}

// queuePath returns the request's path, or "" if it is the root.
func (c *Call) queuePath() string {
	if c.HTTP.URL.Path == "/" {
		return ""
	}
	return c.HTTP.URL.EscapedPath()
}

func (c *Call) locateURL() *wire.Error {
	address := c.Request.QueueURL
	if address == "" {
		if address = c.queuePath(); address == "" {
			return missing("QueueUrl")
		}
	}
	name, err := c.enter(address)
	if c.Queue = nativeName(name); err == nil && c.Queue == "" {
		return errNoQueue
	}
	return err
}

// enter sets the call's spool from a queue's URL, and returns the queue's name.
func (c *Call) enter(address string) (name string, err *wire.Error) {
	spool, name, ok := parseQueueURL(address)
	switch {
	case !ok:
		return "", wire.InvalidAddress.Errorf("The address %s is not a queue URL, whose path is /SPOOL/NAME. Nothing was changed.", wire.Quote(address))
	case spool == "":
	default:
		err = c.enterAccount(spool)
	}
	if err != nil && isAccount(spool) && (err == errNoQueue || err == errForeignSpool) {
		err = err.Kind.Errorf("%s %s", err.Message, hintAccount)
	}
	return name, err
}

func (c *Call) locateName() (err *wire.Error) {
	creates := c.Action.Access == Setup
	if path := c.queuePath(); path != "" {
		if creates || c.Action.subject == noQueue {
			return wire.InvalidAction.Errorf("The action %s is not valid at a queue's path. Nothing was changed. Send it to the path /.", c.Action.Name)
		}
		if _, err := c.enter(path); err != nil {
			return err
		}
	}
	if c.Action.subject == noQueue {
		return nil
	}
	name := c.Request.QueueName
	switch c.Queue = nativeName(name); {
	case c.Queue != "":
		if owner := c.Request.QueueOwnerAWSAccountID; owner != "" && !creates {
			c.Spool, err = c.ownerOf(owner, c.Queue)
		}
		return err
	case name == "":
		return missing("QueueName")
	case creates:
		return invalid("The queue name %s is invalid: it must be 1 to %d letters, digits, hyphens and underscores, including the suffix %s of a FIFO queue",
			wire.Quote(name), maxNameLength, fifoSuffix)
	}
	return errNoQueue
}

func (c *Call) locateARN(arn string) (err *wire.Error) {
	if arn == "" {
		return missing("SourceArn")
	}
	var account string
	if account, c.Queue = parseARN(arn); c.Queue == "" {
		return invalid("The SourceArn %s is not the ARN of a queue", wire.Quote(arn))
	}
	c.Spool, err = c.ownerOf(account, c.Queue)
	return err
}

// ownerOf returns the spool that holds a queue, given the AWS account id from an ARN or a request.
// Programs often use a made-up account id, so an unknown id selects the call's spool. The default spool's
// id, defaultAccount, is also the most common made-up id. That id therefore selects the default spool only
// if the queue exists there.
func (c *Call) ownerOf(account, queue string) (spool string, err *wire.Error) {
	switch {
	case c.isAccountOf(c.Spool, account):
		return c.Spool, nil
	case account == defaultAccount, account == c.accountOf(fsm.DefaultSpool):
		spool = fsm.DefaultSpool
		_, err = c.readIn(spool, fsm.Query{Kind: fsm.QueryQueue, Queue: queue})
	default:
		spool, err = c.findSpool(account)
	}
	if err == errNoQueue {
		return c.Spool, nil
	}
	return spool, err
}

// queueOfARN returns the native name of the queue that an ARN refers to. It returns "" if the ARN is
// invalid or refers to a spool other than the call's.
func (c *Call) queueOfARN(arn string) (string, *wire.Error) {
	account, native := parseARN(arn)
	if native == "" {
		return "", nil
	}
	if spool, err := c.ownerOf(account, native); err != nil || spool != c.Spool {
		return "", err
	}
	return native, nil
}

const hintAccount = "If the URL has your account number at AWS, start every node with --sqs-account and that number."

// isAccount reports whether a part of a URL or an ARN is an account id, rather than the name of a spool.
func isAccount(text string) bool {
	return len(text) == len(defaultAccount) && strings.Trim(text, "0123456789") == ""
}

// enterAccount sets c.Spool to the spool that a queue URL identifies. The parameter account comes from
// that URL, and may be either the spool's AWS account id or the spool's name.
func (c *Call) enterAccount(account string) (err *wire.Error) {
	switch {
	case !fsm.ValidName(account):
		return errNoQueue
	case !isAccount(account):
		c.Spool = account
		return nil
	case c.Caller.Spools == nil:
		c.Spool, err = c.findSpool(account)
		return err
	}
	i := slices.IndexFunc(c.Caller.Spools, func(spool string) bool { return c.isAccountOf(spool, account) })
	if i < 0 {
		return errForeignSpool
	}
	c.Spool = c.Caller.Spools[i]
	return nil
}

// findSpool returns the spool (a namespace of queues) that an AWS account id stands for. Unless the result
// is cached, it searches all spools.
func (c *Call) findSpool(account string) (string, *wire.Error) {
	if spool, ok := c.adapter.spools.Load(account); ok {
		return spool.(string), nil
	}
	for query := (fsm.Query{Kind: fsm.QuerySpools, Limit: maxPage}); ; {
		result, err := c.read(query)
		if err != nil {
			return "", err
		}
		for i := range result.Spools {
			if query.After = result.Spools[i].Name; c.isAccountOf(query.After, account) {
				c.adapter.spools.Store(strings.Clone(account), query.After)
				return query.After, nil
			}
		}
		if !result.More {
			return "", errNoQueue
		}
	}
}
