package kubernetes

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

const (
	brokerUser = "cpnode-broker"
	// tokenIDPrefix tells the operator's tokens from those that somebody gave to other brokers.
	tokenIDPrefix = "chart-"
	tokenLifetime = 365 * 24 * time.Hour
	tokenRenewal  = 30 * 24 * time.Hour
)

// brokerLogin is the Secret RELEASE-broker-token. Brokers log in with a token, because a user has one password but may have
// several tokens: the cluster accepts a new one before any broker has it, and the old one until all have had the time to change.
type brokerLogin struct {
	*operator
	token string
	// issuedFor is the fingerprint when the cluster got the token, and empty before. A new password of the broker user also
	// replaces the token.
	issuedFor string
	password  string
}

// readBrokerLogin writes a first token at once, so that the brokers' pods can start while the cluster forms.
func (o *operator) readBrokerLogin(ctx context.Context) (*brokerLogin, error) {
	present, err := o.secret(ctx, "broker-token")
	if err != nil {
		return nil, err
	}
	if present == nil {
		return nil, fmt.Errorf("the Secret %s-broker-token does not exist: upgrade the release to create it", o.Name)
	}
	l := &brokerLogin{operator: o, token: string(present.Data["token"]), issuedFor: string(present.Data["fingerprint"])}
	if l.password, err = readPassword("broker"); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(tokenID(l.token), tokenIDPrefix) {
		l.token = newToken()
		return l, l.save(ctx, "")
	}
	return l, nil
}

func newToken() string {
	return "cpnode_" + tokenIDPrefix + strings.ToLower(rand.Text()[:8]) + "_" + rand.Text()
}

func tokenID(token string) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(token, "cpnode_"), "_")
	return id
}

func (l *brokerLogin) fingerprint() string {
	mac := hmac.New(sha256.New, []byte(l.token))
	mac.Write([]byte(l.password))
	return hex.EncodeToString(mac.Sum(nil))
}

func (l *brokerLogin) save(ctx context.Context, issuedFor string) error {
	l.issuedFor = issuedFor
	data := object{"token": l.token, "fingerprint": l.issuedFor}
	return l.patch(ctx, l.path("secrets", l.Name+"-broker-token"), object{"stringData": data})
}

// reconcile takes one step towards a broker user that has the Secret's token and no other.
func (l *brokerLogin) reconcile(ctx context.Context, cluster *api.Client) error {
	all, err := cluster.ListUsers(ctx, &ops.ListUsersRequest{})
	if err != nil {
		return err
	}
	var user ops.UserInfo
	if i := slices.IndexFunc(all.Users, func(u ops.UserInfo) bool { return u.Name == brokerUser }); i >= 0 {
		user = all.Users[i]
	}
	if err := grantBrokerPermissions(ctx, cluster); err != nil {
		return err
	}
	current := slices.IndexFunc(user.Tokens, func(t ops.TokenInfo) bool { return t.TokenID == tokenID(l.token) })
	if current < 0 {
		if l.issuedFor != "" { // an administrator may have revoked it, so it must not return
			l.token = newToken()
		}
		return l.issue(ctx, cluster, true)
	}
	if err := l.revokeOthers(ctx, cluster, user.Tokens, user.Tokens[current]); err != nil {
		return err
	}
	hasNewPassword := l.issuedFor != l.fingerprint()
	if !hasNewPassword && age(user.Tokens[current]) < tokenRenewal {
		return nil
	}
	l.token = newToken()
	return l.issue(ctx, cluster, hasNewPassword)
}

func age(t ops.TokenInfo) time.Duration {
	return tokenLifetime - time.Until(time.UnixMilli(t.ExpiresAt))
}

func grantBrokerPermissions(ctx context.Context, cluster *api.Client) error {
	present, err := cluster.DescribeAcls(ctx, &ops.DescribeAclsRequest{Principal: "User:" + brokerUser})
	if err != nil {
		return err
	}
	var missing []ops.ACL
	for _, operation := range []access.Operation{access.ClusterAction, access.Alter} {
		acl := ops.ACL{
			ResourceType: ops.ResourceCluster, ResourceName: ops.ClusterName, PatternType: ops.PatternLiteral,
			Principal: "User:" + brokerUser, Host: ops.Wildcard, Operation: string(operation), Permission: ops.Allow,
		}
		if !slices.Contains(present.ACLs, acl) {
			missing = append(missing, acl)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return accessError(cluster.CreateAcls(ctx, &ops.CreateAclsRequest{ACLs: missing}))
}

// issue gives the token to the user, and then to the brokers. With the password, it also creates the user.
func (l *brokerLogin) issue(ctx context.Context, cluster *api.Client, withPassword bool) error {
	if withPassword {
		credentials, err := access.Credentials(l.password)
		if err != nil {
			return fmt.Errorf("the password broker: %w", err)
		}
		if err := accessError(cluster.PutUser(ctx, &ops.PutUserRequest{Name: brokerUser, Credentials: credentials})); err != nil {
			return err
		}
	}
	hash := sha256.Sum256([]byte(l.token))
	err := accessError(cluster.CreateToken(ctx, &ops.CreateTokenRequest{
		User: brokerUser, TokenID: tokenID(l.token), Hash: hash[:], ExpiresAt: time.Now().Add(tokenLifetime).UnixMilli(),
	}))
	if err != nil {
		return err
	}
	l.logger.Info("issued a token for the brokers", "id", tokenID(l.token))
	return l.save(ctx, l.fingerprint())
}

// revokeOthers revokes older tokens after the overlap. A newer one has never reached the Secret, so no broker has it.
func (l *brokerLogin) revokeOthers(ctx context.Context, cluster *api.Client, tokens []ops.TokenInfo, current ops.TokenInfo) error {
	for _, t := range tokens {
		mayBeInUse := t.ExpiresAt <= current.ExpiresAt && age(current) < l.Overlap
		if t == current || mayBeInUse || !strings.HasPrefix(t.TokenID, tokenIDPrefix) {
			continue
		}
		if err := accessError(cluster.DeleteToken(ctx, &ops.DeleteTokenRequest{User: brokerUser, TokenID: t.TokenID})); err != nil {
			return err
		}
		l.logger.Info("revoked a token of the brokers", "id", t.TokenID)
	}
	return nil
}

// accessError is the error of a call that changes users or ACLs, or else that of its response.
func accessError(response interface{ Change() *ops.AccessChange }, err error) error {
	if err == nil && response.Change().Error != ops.None {
		return errors.New(response.Change().Message)
	}
	return err
}
