"""Makes the Python processes of tests cheaper. Python imports it if it is on PYTHONPATH.

The frameworks create so many objects that the collector takes a large part of an import and an exit.
"""

import atexit
import gc

gc.set_threshold(200_000)
atexit.register(gc.freeze)
