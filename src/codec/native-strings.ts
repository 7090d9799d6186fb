// Gives msgpackr's native part to all decoders. In dist/, all other files import msgpackr without it: see scripts/trim-packages.mjs.

import 'msgpackr'
