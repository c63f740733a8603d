// provider.mjs PORT SECONDS: an OpenID Connect provider on loopback, whose tokens last that long. Every client has the secret
// "secret". It prints "token CLIENT KEY" for each token. After SIGHUP it signs with a second key.
import { generateKeyPairSync } from 'node:crypto';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

const [port, seconds] = process.argv.slice(2).map(Number);
const clients = ['java', 'confluent-kafka', 'franz-go', 'admin', 'nobody', 'brief', 'elsewhere'];
const lifetimes = { admin: 3600, nobody: 3600, elsewhere: 3600, brief: 1 };
const newKey = kid => ({ ...generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }), kid });

/** The first key signs. */
function handlerWith(...keys) {
  const provider = new Provider(`http://127.0.0.1:${port}`, {
    jwks: { keys },
    clients: clients.map(id => (
      { client_id: id, client_secret: 'secret', grant_types: ['client_credentials'], redirect_uris: [], response_types: [] })),
    ttl: { ClientCredentials: (_, __, client) => lifetimes[client.clientId] ?? seconds },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        defaultResource: () => 'urn:kafka',
        getResourceServerInfo: (_, __, client) => (
          { scope: 'kafka', audience: client.clientId === 'elsewhere' ? 'billing' : 'kafka', accessTokenFormat: 'jwt' }),
      },
    },
  });
  provider.on('grant.success', ctx => console.log('token', ctx.oidc.client.clientId, keys[0].kid));
  provider.on('grant.error', (_, error) => console.log('refused', error.error_detail ?? error.error_description));
  return provider.callback();
}

// Both are made now: on a busy machine that takes seconds, in which the clients' tokens would expire.
const first = newKey('key-1'), rotated = handlerWith(newKey('key-2'), first);
let handle = handlerWith(first);
process.on('SIGHUP', () => { handle = rotated; });
createServer((request, response) => handle(request, response)).listen(port, '127.0.0.1');
