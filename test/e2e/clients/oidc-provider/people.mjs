// @ts-check
// people.mjs PORT SECONDS PROXY...: an OpenID Connect provider on loopback for people, who log in with any password at the
// proxies with those URLs, and whose tokens last that long. Applications get tokens under their own names, with the secret "secret".
// GET /sample/id, /sample/logout and /sample/dpop return such a token. That of /sample/cognito is made here, since the library
// issues no access token without an audience.
import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

const [port, seconds] = process.argv.slice(2, 4).map(Number), proxies = process.argv.slice(4);
const issuer = `http://127.0.0.1:${port}`;
const unrelated = Array.from({ length: 200 }, () => randomUUID());
/** @type {Record<string, string[]>} */
const groups = {
  ada: [...unrelated, '/team/shop'], member: [...unrelated, '/team/shop'], intern: ['/team/shop', 'interns'], outsider: unrelated,
  operator: ['operators'], broker: [],
};
/** @param {string} name */
const claimsOf = name => ({ realm_access: { roles: groups[name] ?? [] } });

/** @type {(token: string) => void} */
let receiveLogoutToken = () => {};
const key = { ...generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }), kid: 'key' };
const applications = Object.keys(groups).map(id => (
  { client_id: id, client_secret: 'secret', grant_types: ['client_credentials'], redirect_uris: [], response_types: [] }));
const ui = {
  client_id: 'ui', client_secret: 'secret', grant_types: ['authorization_code', 'refresh_token'],
  redirect_uris: proxies.map(url => `${url}/oauth2/callback`), backchannel_logout_uri: `${issuer}/sample/receiver`,
};
const provider = new Provider(issuer, {
  jwks: { keys: [key] },
  clients: [...applications, ui],
  claims: { openid: ['sub', 'realm_access'], email: ['email'] },
  conformIdTokenClaims: false,
  findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, email: `${id}@example.com`, ...claimsOf(id) }) }),
  extraTokenClaims: (_, token) => claimsOf(token.accountId ?? token.clientId),
  issueRefreshToken: () => true,
  ttl: { ClientCredentials: 3600, AccessToken: seconds, IdToken: seconds },
  // Its only request is the delivery of a logout token.
  fetch: async (_, { body }) => {
    receiveLogoutToken(body.get('logout_token'));
    return new Response();
  },
  features: {
    backchannelLogout: { enabled: true },
    clientCredentials: { enabled: true },
    dPoP: { enabled: true },
    resourceIndicators: {
      defaultResource: () => 'urn:kafka',
      useGrantedResource: () => true,
      getResourceServerInfo: () => ({ scope: 'kafka', audience: 'kafka', accessTokenFormat: 'jwt' }),
    },
  },
});
provider.on('grant.success', ctx => console.log('token', ctx.oidc.client.clientId, ctx.oidc.params.grant_type));
provider.on('server_error', (_, error) => console.log(error));
provider.on('grant.error', (_, error) => console.log('refused', error.error_detail ?? error.error_description));

/** @param {object} header @param {object} claims @param {Parameters<typeof sign>[2]} signer */
function signJWT(header, claims, signer) {
  const signed = [header, claims].map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${signed}.${sign('sha256', Buffer.from(signed), signer).toString('base64url')}`;
}

/** Requests a token with a proof of possession (RFC 9449). */
async function dpopToken() {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const header = { typ: 'dpop+jwt', alg: 'ES256', jwk: publicKey.export({ format: 'jwk' }) };
  const claims = { jti: randomUUID(), htm: 'POST', htu: `${issuer}/token`, iat: Math.floor(Date.now() / 1000) };
  const proof = signJWT(header, claims, { key: privateKey, dsaEncoding: 'ieee-p1363' });
  const response = await fetch(claims.htu, {
    method: 'POST', body: new URLSearchParams({ grant_type: 'client_credentials' }),
    headers: { DPoP: proof, Authorization: `Basic ${btoa('member:secret')}` },
  });
  return (await response.json()).access_token;
}

const client = await provider.Client.find('ui');
/** @type {Record<string, () => Promise<string>>} */
const samples = {
  '/sample/dpop': dpopToken,
  '/sample/cognito': async () => signJWT({ alg: 'RS256', kid: key.kid }, {
    iss: issuer, sub: 'ada', client_id: 'cognito', token_use: 'access', exp: Math.floor(Date.now() / 1000) + 3600,
  }, { key, format: 'jwk' }),
  '/sample/logout': () => new Promise(resolve => {
    receiveLogoutToken = resolve;
    client.backchannelLogout('ada', 'session');
  }),
  '/sample/id': () => {
    const token = new provider.IdToken({ sub: 'ada', ...claimsOf('ada') }, { client });
    token.scope = 'openid';
    return token.issue({ use: 'idtoken', expiresAt: Math.floor(Date.now() / 1000) + 3600 });
  },
};
const handle = provider.callback();
createServer({ maxHeaderSize: 128 << 10 }, async (request, response) => { // the proxies' cookies come here too
  const sample = samples[request.url ?? ''];
  if (sample) response.end(await sample());
  else handle(request, response);
}).listen(port, '127.0.0.1');
