// msgpackr's main entry gives its native part to all decoders.

import 'msgpackr'
